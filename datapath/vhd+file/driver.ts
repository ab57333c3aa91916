import { existsSync } from 'node:fs';
import { basename } from 'node:path';
import { faultPoint } from '../../src/fault-point.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import type { ActivationState } from '../disks/activation-state.ts';
import { canXapiConnectNbd, needsDevice } from '../disks/dom0-devices.ts';
import { type Activation, type DiskDriver, forget, newRecord } from '../disks/driver.ts';
import { lossyTimeout } from '../disks/lossy.ts';
import { lockChain } from '../images/chain.ts';
import { checkImage } from '../images/image.ts';
import type { NbdServer } from '../nbd/device.ts';
import {
  connectDevice,
  devicePath,
  disconnectDevice,
  hasItsDevice,
  republishDevice,
} from '../nbd/disk-device.ts';
import { addDevice, type DeviceRecord, removeDevices } from '../nbd/recorded-device.ts';
import { requireWritten } from '../preloaded/last-writes.ts';
import { controlTapdisk } from '../tapdisk/control.ts';
import { connectionSocket, diskStatistics, tapdiskPaths } from '../tapdisk/paths.ts';
import { isPausedForSpace, pauseForSpace, resumeTapdisk } from '../tapdisk/pausing.ts';
import {
  endTapdisk,
  findTapdisk,
  isTapdiskServing,
  removeTapdiskFiles,
  startTapdisk,
  type Tapdisk,
} from '../tapdisk/process.ts';
import { hasTapCtl, requireTapCtl } from '../tapdisk/tap-ctl.ts';
import { isTapbackRunning } from '../tapdisk/tapback.ts';
import { stopWriter } from '../tapdisk/writer.ts';
import { exportName, listImplementations, needsBlockDevice } from './implementations.ts';

/** If this file exists, libvhd of blktap writes images with O_DSYNC. */
const synchronous = '/etc/tapdisk_use_dsync';
/** Milliseconds for a tapdisk to close its disk. */
const closeTimeout = 30_000;

/** A disk that a tapdisk serves. */
export interface TapdiskRecord extends DeviceRecord {
  /** The known details of the tapdisk. */
  readonly tapdisk?: { readonly pid: number; readonly minor?: number };
  /** Images, from the disk's to the root. */
  readonly depth: number;
  readonly scheme: 'vhd+file';
}

/** The tapdisk of a disk. */
export interface TapdiskServer extends Tapdisk {
  readonly serving: boolean;
}

/** vhd images, served by tapdisks. */
export const vhdFileDriver: DiskDriver<TapdiskRecord, TapdiskServer> = {
  scheme: 'vhd+file',
  title: 'vhd image files',
  get description() {
    const lacking = hasTapCtl() ? '' : '; not on this host, which has no tap-ctl';
    return `Serves vhd disk images in files, with all that they build on, through a tapdisk for each disk${lacking}`;
  },
  isRecord: (record): record is TapdiskRecord => (record as Partial<TapdiskRecord>).scheme === 'vhd+file',
  isSharable: false,
  servesVolumes: true,
  dropsFlushes: () => true,
  pausing: {
    isPaused: (key, { tapdisk }) => tapdisk !== undefined && isPausedForSpace(key, tapdisk),
    pause: async (key, { path, tapdisk }) =>
      tapdisk !== undefined && (await pauseForSpace(key, path, tapdisk)),
    resume: async (key, { path, tapdisk }) =>
      tapdisk !== undefined && (await resumeTapdisk(key, path, tapdisk)),
    async letPass(key, { path, tapdisk }) {
      if (tapdisk !== undefined && (await resumeTapdisk(key, path, tapdisk)))
        await pauseForSpace(key, path, tapdisk);
    },
  },
  takeConnection: async (_, { pid, minor = 0 }) => connectionSocket({ pid, minor }),
  check({ path }) {
    requireTapCtl();
    checkImage(path, 'vhd');
  },
  listImplementations: ({ key }) => listImplementations(key),
  describeHost: () => [
    `tap-ctl: ${hasTapCtl() ? 'available' : 'missing, install blktap'}; tapback: ${isTapbackRunning() ? 'running' : 'not running'}`,
    `writes: ${existsSync(synchronous) ? 'synchronous' : `direct; create ${synchronous} so that they survive the loss of this host`}`,
  ],
  describeServer({ tapdisk, depth, nbd }, access) {
    const served = tapdisk === undefined ? 'no process' : `process ${tapdisk.pid}, minor ${tapdisk.minor}`;
    return `${served}, ${depth} image(s), ${nbd === undefined ? 'no block device' : devicePath(nbd)}, ${access}`;
  },
  processOf: ({ tapdisk }) => tapdisk?.pid,
  metersOf: ({ tapdisk, nbd }) => ({
    device: nbd && basename(devicePath(nbd)),
    tapdisk: tapdisk?.minor === undefined ? undefined : diskStatistics({ ...tapdisk, minor: tapdisk.minor }),
    pid: tapdisk?.pid,
  }),
  async find({ key }, record) {
    const found = await findTapdisk(key, hintOf(record));
    return found && { ...found, serving: isTapdiskServing(key, found) && hasItsDevice(record?.nbd) };
  },
  serves: ({ serving }) => serving,
  describe: ({ pid }) => `is active in process ${pid} (tapdisk)`,
  start,
  publish: ({ key }, _server, { nbd, isLeft }) => republishDevice(key, nbd, isLeft === true),
  async addDevice({ key }, record, state) {
    if (record.nbd !== undefined || !(await needsBlockDevice())) return record;
    return await addDevice(key, serverOf(key, record), false, record, state);
  },
  async control({ key, path }, { pid, minor }) {
    if (minor === undefined) throw new RangeError(`The tapdisk ${pid} serves nothing.`);
    return await controlTapdisk({ key, path, pid, minor });
  },
  async stop({ key, path }, server, record, lossy) {
    await stopWriter(key);
    // Resume the tapdisk, because it must flush before it ends. The headroom suffices for that.
    await resumeTapdisk(key, path, server);
    if (!lossy) await requireWritten(server.pid, path);
    const isWritten = record?.mode !== 'read-only';
    await disconnectDevice(key, record?.nbd, isWritten, lossy);
    faultPoint('deactivate.disconnected');
    const flushes = isWritten ? (lossy ? 'lossy' : 'yes') : 'no';
    await endTapdisk(key, server, path, flushes, lossy ? lossyTimeout : closeTimeout);
    faultPoint('deactivate.ended');
  },
  async cleanUp({ key }, record) {
    // After a killed tapdisk, a merge could still be writing to its images.
    await stopWriter(key);
    await removeDevices(key, record);
    await removeTapdiskFiles(key, hintOf(record));
  },
};

/**
 * Locks the chain and starts a tapdisk that serves it.
 *
 * A call that dies on the way leaves either no lock or a process. The next call finds the process by the open
 * file in the disk's folder, and stops it. That folder also has the answers of tap-ctl.
 */
async function start(activation: Activation, state: ActivationState<TapdiskRecord>): Promise<void> {
  const { disk, domain, mode } = activation;
  const { key, path } = disk;
  const readOnly = mode === 'read-only';
  using chain = await lockChain(path, 'vhd', readOnly);
  // The lock of a read-only image can be shared, so it does not show another process of this disk.
  if (existsSync(tapdiskPaths(key).folder) && (await findTapdisk(key, undefined)) !== undefined) {
    throw new PluginError('VolumeInUse', `The image ${path} is in use on this host.`);
  }
  faultPoint('activate.image-locked');
  let record: TapdiskRecord = {
    ...newRecord(activation),
    scheme: 'vhd+file',
    depth: chain.images.length,
  };
  const note = (more: Partial<TapdiskRecord>): void => {
    record = { ...record, ...more };
    state.write(record);
  };
  note({});
  faultPoint('activate.intended');
  try {
    await startTapdisk(key, chain, readOnly, ({ pid, minor }) =>
      note({ tapdisk: { pid, ...(minor === undefined ? {} : { minor }) } }),
    );
    faultPoint('activate.served');
    if (needsDevice(domain, () => canXapiConnectNbd(vhdFileDriver, disk)) && (await needsBlockDevice())) {
      await connectDevice(key, serverOf(key, record), false, (nbd) => note({ nbd }));
    }
    note({ domains: [domain] });
    faultPoint('activate.recorded');
  } catch (error) {
    const started = await findTapdisk(key, hintOf(record));
    if (started !== undefined) await endTapdisk(key, started, path, 'no', closeTimeout);
    await forget(vhdFileDriver, disk, state);
    throw error;
  }
}

function serverOf(key: string, { mode }: TapdiskRecord): NbdServer {
  return { socket: tapdiskPaths(key).nbd, name: exportName, readOnly: mode === 'read-only' };
}

function hintOf(record: TapdiskRecord | undefined): Tapdisk | undefined {
  return record?.tapdisk && { pid: record.tapdisk.pid, minor: record.tapdisk.minor };
}
