/** One host's part of a validation. It changes only a LUN that it has seen empty itself. */
import type { Sense } from 'node-iscsi-initiator';
import { askBlockSize, readBlocks } from '../../cluster/reservations/commands.ts';
import { KernelPath, type Key, leaveLun } from '../../cluster/reservations/index.ts';
import { isHeld } from '../../scsi/disks/device-io.ts';
import { mapOf } from '../../scsi/disks/multipath.ts';
import { listDiskPaths } from '../../scsi/disks/paths.ts';
import { isKind } from '../../src/smapi/errors.ts';
import { describeContent } from '../../volume/probe/content.ts';
import type { Configuration } from '../../volume/providers/driver/index.ts';
import type { SeenLun, Transport } from '../../volume/providers/driver/transport.ts';
import { connectLun } from '../../volume/providers/lun/connect.ts';
import { withLunLock } from '../../volume/providers/lun/lun-lock.ts';
import { findUsesOf } from '../../volume/providers/lun/lun-use.ts';
import { refuseLunOfOtherSr } from '../../volume/providers/lun/other-srs.ts';
import { releaseStaleUses } from '../../volume/providers/lun/stale-uses.ts';
import { transportFor } from '../../volume/providers/lun/transports.ts';
import { ping } from './ping.ts';
import { outlivesReconnect } from './reconnect.ts';
import type { Connection, Sight } from './tester.ts';

/** A SCSI command and its answer. Bytes are in base64. */
export interface Command {
  readonly block: string;
  readonly dataIn?: number | undefined;
  readonly dataOut?: string | undefined;
}

export interface Answer {
  readonly status: number;
  readonly sense?: Sense | undefined;
  readonly data: string;
}

interface InspectedLun {
  readonly configuration: Configuration;
  readonly transport: Transport;
  readonly seen: SeenLun;
}

/** INQUIRY, READ CAPACITY(10), LOG SENSE, MODE SENSE(10), READ(16) and READ CAPACITY(16). */
const reading = [0x12, 0x25, 0x4d, 0x5a, 0x88, 0x9e];
const reads = 20;

export class Worker {
  readonly ping = ping;
  readonly #key: Key;
  readonly #undo = new AsyncDisposableStack();
  readonly #paths = new Map<string, KernelPath>();
  #lun: InspectedLun | undefined;
  #mayWrite = false;

  constructor(key: Key) {
    this.#key = key;
  }

  async inspect(configuration: Configuration): Promise<Sight> {
    const transport = await transportFor(configuration);
    const seen = await transport.inspect(configuration);
    const { scsiId, size, content, obstacle, warnings, reach } = seen;
    this.#lun = { configuration, transport, seen };
    return {
      ...{ scsiId, obstacle, warnings, size: String(size), initiator: transport.hostName() },
      kind: content.kind === 'unfinished' ? 'other' : content.kind,
      carries: describeContent(content),
      portals: [...new Set(reach.targets.flatMap(({ portals }) => portals.map(({ address }) => address)))],
    };
  }

  async connect(): Promise<Connection> {
    if (this.#lun === undefined) throw new Error('The LUN was not inspected.');
    const { scsiId, content } = this.#lun.seen;
    const { paths, warnings } =
      content.kind === 'blank'
        ? await this.#connectEmpty(this.#lun)
        : { paths: findUsesOf(scsiId).length > 0 ? listDiskPaths(scsiId) : [], warnings: [] };
    for (const { device } of paths)
      this.#paths.set(
        device,
        this.#undo.adopt(new KernelPath(device, device, scsiId), (path) => path.close()),
      );
    this.#mayWrite = content.kind === 'blank';
    if (this.#mayWrite) this.#undo.defer(() => this.#unregister());
    return { paths: [...this.#paths.keys()], hasMultipath: mapOf(scsiId) !== undefined, warnings };
  }

  /** Holds the LUN's lock until the end, so that this host cannot make an SR there meanwhile. */
  async #connectEmpty({
    configuration,
    transport,
    seen: { scsiId },
  }: InspectedLun): ReturnType<typeof connectLun> {
    const uuid = crypto.randomUUID();
    const [locked, done] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const holding = withLunLock(scsiId, () => {
      locked.resolve();
      return done.promise;
    });
    await Promise.race([locked.promise, holding]);
    this.#undo.defer(done.resolve);
    await refuseLunOfOtherSr(scsiId, uuid);
    await releaseStaleUses(scsiId);
    const seen = await transport.inspect(configuration);
    const device = await transport.findDevice(scsiId);
    if (seen.content.kind !== 'blank' || (device !== undefined && (await isHeld(device))))
      throw new Error(`The LUN ${scsiId} is in use.`);
    return this.#undo.adopt(
      await connectLun(seen, { uuid, purpose: 'create', scsiId, lockTable: '' }, () => {}),
      (lun) => lun.undo(),
    );
  }

  async #unregister(): Promise<void> {
    try {
      await leaveLun([...this.#paths.values()], this.#key);
    } catch (error) {
      if (!isKind(error, 'ReservationsUnsupported')) throw error;
    }
  }

  async command(device: string, { block, dataIn, dataOut }: Command): Promise<Answer> {
    const bytes = Buffer.from(block, 'base64');
    if (!this.#mayWrite && !reading.includes(bytes[0] ?? 0))
      throw new Error('Only an empty LUN takes this command.');
    const transfer =
      dataOut === undefined ? { dataIn: dataIn ?? 0 } : { dataOut: Buffer.from(dataOut, 'base64') };
    const { status, sense, data } = await this.#pathOf(device).command(bytes, transfer);
    return { status, sense, data: Buffer.from(data).toString('base64') };
  }

  async timeReads(device: string): Promise<readonly number[]> {
    const path = this.#pathOf(device);
    const blockSize = await askBlockSize(path);
    const times: number[] = [];
    while (times.length < reads) {
      const began = performance.now();
      await readBlocks(path, blockSize, times.length << 24, 4096);
      times.push(performance.now() - began);
    }
    return times;
  }

  async reconnect(): Promise<boolean | undefined> {
    if (!this.#mayWrite || this.#lun === undefined) throw new Error('Only an empty LUN takes this test.');
    return await outlivesReconnect(this.#lun.seen, this.#key);
  }

  #pathOf(device: string): KernelPath {
    const path = this.#paths.get(device);
    if (path === undefined) throw new Error(`${device} is no path to the LUN.`);
    return path;
  }

  async finish(): Promise<void> {
    this.#mayWrite = false;
    await this.#undo.disposeAsync();
  }
}
