/** Inspects the LUN of an SR with our own initiator, before the kernel logs in. */
import { login, type Session } from 'node-iscsi-initiator';
import type { KernelTarget } from '../../../scsi/sessions/index.ts';
import { readInitiatorName } from '../../../src/iscsi/initiator-name.ts';
import { formatPortal } from '../../../src/iscsi/portal.ts';
import { PluginError } from '../../../src/smapi/errors.ts';
import type { IscsiConfig } from '../../config/device-config.ts';
import type { LabelWrite } from '../../layout/label.ts';
import type { Content } from '../../probe/content.ts';
import { credentials, mergeTargets } from '../../probe/discovery.ts';
import { sentenceOf, toProbeError } from '../../probe/failures.ts';
import { findUnits } from '../../probe/find.ts';
import type { Lun } from '../../probe/inventory.ts';
import { identify } from '../../probe/lun.ts';
import { obstacleOf } from '../../probe/lun-rows.ts';
import type { Unit } from '../../probe/units.ts';
import type { SessionOptions, SessionUse } from '../driver/transport.ts';

/** Milliseconds for a whole inspection, and for a login with one or two commands. */
const inspectionTimeout = 60_000;
const commandTimeout = 10_000;

/** A LUN that was inspected. */
export interface SeenLun {
  readonly scsiId: string;
  /** Bytes. */
  readonly size: bigint;
  readonly blockSize: number;
  readonly content: Content;
  /** Why no SR can be created on this LUN, even with force. Without a full stop. */
  readonly obstacle?: string;
  /** The LUN's targets with all their portals, and how to log in. */
  readonly targets: readonly KernelTarget[];
  /** Failures that did not stop the inspection, a sentence each. */
  readonly warnings: readonly string[];
  /** The target and the portals that reach the LUN. */
  readonly lun: Lun;
}

/**
 * Inspects the LUN that a device-config names, through all portals.
 *
 * @throws NumberedError 140, 141, 68, 107; PluginError `LunAmbiguous`, `LunUnusable`.
 */
export async function inspectLun(config: IscsiConfig): Promise<SeenLun> {
  const signal = AbortSignal.timeout(inspectionTimeout);
  const { units, inventory } = await findUnits(config, readInitiatorName(), signal);
  const [unit] = units as [Unit, ...Unit[]];
  const [lun] = unit.luns;
  if (unit.identityProblem !== undefined) {
    throw new PluginError(
      'LunAmbiguous',
      `The LUN ${config.scsiId} cannot be used: ${unit.identityProblem}.`,
    );
  }
  const { disk } = lun;
  if (disk === undefined) {
    throw new PluginError(
      'LunUnusable',
      `The LUN ${config.scsiId} cannot be used: ${lun.problem ?? 'it is not ready'}. Check the LUN on the array.`,
    );
  }
  const obstacle = obstacleOf(disk);
  return {
    scsiId: lun.identity?.id ?? '',
    size: disk.capacity.bytes,
    blockSize: disk.capacity.blockSize,
    content: disk.content,
    ...(obstacle === undefined ? {} : { obstacle }),
    targets: unit.luns.map((each) => kernelTarget(config, each, mergeTargets(inventory.answers))),
    warnings: inventory.warnings,
    lun,
  };
}

/** Includes the portals that reached the LUN although discovery did not list them. */
function kernelTarget(
  config: IscsiConfig,
  { target, portals, entry }: Lun,
  discovered: ReturnType<typeof mergeTargets>,
): KernelTarget {
  const known = discovered.find(({ name }) => name.toLowerCase() === target.toLowerCase())?.portals ?? [];
  const spelled = new Set(known.map(formatPortal));
  return {
    iqn: target,
    rawLun: entry.raw,
    portals: [
      ...known.map(({ host, port, tpgt }) => ({ address: host, port, tpgt })),
      ...portals
        .filter((portal) => !spelled.has(formatPortal(portal)))
        .map(({ host, port }) => ({ address: host, port })),
    ],
    ...credentials(config),
  };
}

/** Reads a range of whole blocks of a LUN, given in bytes. */
export async function readLun(
  config: IscsiConfig,
  seen: SeenLun,
  offset: number,
  length: number,
): Promise<Uint8Array> {
  return await withSession(config, seen, (session) =>
    session.read(
      seen.lun.entry.lun,
      BigInt(offset / seen.blockSize),
      length / seen.blockSize,
      seen.blockSize,
    ),
  );
}

/** Writes ranges of a LUN in their order. Returns when all are on the medium. */
export async function writeLun(
  config: IscsiConfig,
  seen: SeenLun,
  writes: readonly LabelWrite[],
): Promise<void> {
  await withSession(config, seen, async (session) => {
    const { lun } = seen.lun.entry;
    for (const { offset, bytes } of writes) {
      await session.write(lun, BigInt(offset / seen.blockSize), bytes, seen.blockSize);
    }
    await session.synchronizeCache(lun);
  });
}

/** Uses the first portal that works. */
export async function withSession<T>(
  config: IscsiConfig,
  { lun, scsiId }: SeenLun,
  use: SessionUse<T>,
  options: SessionOptions = {},
): Promise<T> {
  const initiatorName = readInitiatorName();
  const failures: unknown[] = [];
  for (const portal of options.portal === undefined ? lun.portals : [options.portal]) {
    let session: Session;
    try {
      session = await login({
        ...options,
        portal,
        target: lun.target,
        initiatorName,
        ...credentials(config),
        timeout: commandTimeout,
      });
    } catch (error) {
      failures.push(error);
      continue;
    }
    try {
      // There are two encodings for LUN numbers above 255, and LIO accepts only its own. The session learns
      // the right one from this list.
      await session.reportLuns();
      await requireSame(session, lun);
      return await use(session, lun.entry.lun, portal);
    } catch (error) {
      throw new PluginError(
        'LunUnusable',
        `The LUN ${scsiId} cannot be used: ${sentenceOf(error)}; see the log of the array.`,
        { cause: error },
      );
    } finally {
      await session.close();
    }
  }
  throw toProbeError(failures, initiatorName);
}

/** An array may give the number of a LUN to another LUN at any time, also between two of our logins. */
async function requireSame(session: Session, lun: Lun): Promise<void> {
  const now = await identify(session, lun);
  if (now?.id === lun.identity?.id) return;
  throw new Error(`LUN ${lun.entry.lun} of ${lun.target} now is ${now?.id ?? 'one without a SCSI id'}`);
}
