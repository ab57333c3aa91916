/** The common parts of all datapaths whose disks are served by QEMU. */
import { existsSync } from 'node:fs';
import { basename } from 'node:path';
import { faultPoint } from '../../src/fault-point.ts';
import { log } from '../../src/posix/log.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import type { ActivationState } from '../disks/activation-state.ts';
import { deviceImplementations } from '../disks/device-link.ts';
import { canXapiConnectNbd, needsDevice } from '../disks/dom0-devices.ts';
import { type Activation, type Disk, type DiskDriver, forget } from '../disks/driver.ts';
import { liftLimits } from '../disks/limits.ts';
import { lossyTimeout, tolerate } from '../disks/lossy.ts';
import { processPaths } from '../disks/paths.ts';
import { findProcess, isProcessOf, removeProcessFiles, waitForExit } from '../disks/process.ts';
import { hasNbdDevices, isNbdLoaded, type NbdServer, prepareNbdDevices } from '../nbd/device.ts';
import { connectDevice, cutDevice, devicePath, disconnectDevice, hasItsDevice } from '../nbd/disk-device.ts';
import { addDevice, type DeviceRecord, removeDevices } from '../nbd/recorded-device.ts';
import { requireWritten } from '../preloaded/last-writes.ts';
import { diskNode } from './block-nodes.ts';
import { beginCopy, cancelCopy, endCopies, pollCopy } from './copy-job.ts';
import { hangUp, hasHungUp } from './hang-up.ts';
import { resumeWrites } from './pausing.ts';
import { endProcess, isServing } from './process.ts';
import { recoverResize } from './serve-again.ts';

/** Milliseconds for a process to end. */
const endTimeout = 30_000;
/**
 * Milliseconds for its flush and for the end of its copies, with `lossy`. Unfinished work continues in the
 * background.
 */
const lossyFlushTimeout = 10_000;

/** A disk that a process serves. */
export interface ServedRecord extends DeviceRecord {
  /** The process, once it serves the disk. */
  readonly process?: { readonly pid: number };
}

/** The process of a disk. */
export interface DiskServer {
  readonly pid: number;
  readonly serving: boolean;
}

/** The members that all these drivers share. */
export const servedByQemu = {
  // A guest needs a block device, because QEMU's own back end cannot use an NBD server.
  async listImplementations({ key }) {
    const device = (await prepareNbdDevices()) ? deviceImplementations(key) : [];
    return [...device, ['Nbd', { uri: `nbd:unix:${processPaths(key).nbd}:exportname=${diskNode}` }]];
  },
  describeHost: () => [`NBD devices: ${isNbdLoaded() ? 'available' : 'missing, load the module nbd'}`],
  processOf: ({ process }) => process?.pid,
  failRequests(key, { process, nbd }) {
    if (process !== undefined && isProcessOf(key, process.pid) && !hangUp(key)) return;
    if (nbd !== undefined) cutDevice(key, nbd);
  },
  metersOf: ({ process, nbd }) => ({ device: nbd && basename(devicePath(nbd)), pid: process?.pid }),
  async find({ key }, record) {
    const pid = findProcess(key, record?.process?.pid);
    return pid === undefined
      ? undefined
      : { pid, serving: isServing(key) && !hasHungUp(key) && hasItsDevice(record?.nbd) };
  },
  serves: ({ serving }) => serving,
  copying: {
    processOf: ({ pid }) => pid,
    async begin({ key, path }, { pid }, copy, remote) {
      await beginCopy({ key, path, pid }, copy, remote);
    },
    poll: pollCopy,
    cancel: cancelCopy,
  },
  async addDevice<R extends ServedRecord>({ key }: Disk, record: R, state: ActivationState<R>) {
    if (record.nbd !== undefined || !(await hasNbdDevices())) return record;
    const server = serverOf(key, record);
    return await addDevice(key, server, !server.readOnly, record, state);
  },
  describe: ({ pid }) => `is active in process ${pid} (qemu-storage-daemon)`,
  async cleanUp({ key }, record) {
    await removeDevices(key, record);
    removeProcessFiles(key);
  },
} as const satisfies Partial<DiskDriver<ServedRecord, DiskServer>>;

function serverOf(key: string, { mode }: ServedRecord): NbdServer {
  return { socket: processPaths(key).nbd, name: diskNode, readOnly: mode === 'read-only' };
}

/** Describes a disk's process and block device for diagnostics. */
export function describeServed({ nbd }: ServedRecord, served: string | undefined, access: string): string {
  return `${served ?? 'no process'}, ${nbd === undefined ? 'no block device' : devicePath(nbd)}, ${access}`;
}

/**
 * Starts a disk's process, and connects a block device to it if the domain needs one.
 *
 * A call that dies on the way leaves either nothing or a process. The next call finds the process by the open
 * file in the disk's folder, and stops it.
 *
 * @param intended the first record of the disk.
 * @param startProcess returns the process's part of the record.
 */
export async function startServer<R extends ServedRecord>(
  driver: DiskDriver<R, DiskServer>,
  { disk, domain }: Activation,
  state: ActivationState<R>,
  intended: R,
  startProcess: () => Promise<NonNullable<R['process']>>,
): Promise<void> {
  const { key, path } = disk;
  let record = intended;
  const note = (more: Partial<ServedRecord>): void => {
    record = { ...record, ...more };
    state.write(record);
  };
  note({});
  faultPoint('activate.intended');
  try {
    note({ process: await startProcess() });
    faultPoint('activate.served');
    if ((await hasNbdDevices()) && needsDevice(domain, () => canXapiConnectNbd(driver, disk))) {
      const server = serverOf(key, record);
      await connectDevice(key, server, !server.readOnly, (nbd) => note({ nbd }));
    }
    note({ domains: [domain] });
    faultPoint('activate.recorded');
  } catch (error) {
    const pid = findProcess(key, record.process?.pid);
    if (pid !== undefined) await endProcess(key, pid, path, endTimeout);
    await forget(driver, disk, state);
    throw error;
  }
}

/**
 * Stops a disk's process after all writes have reached the storage and the disk's mirrors.
 *
 * @param flush makes the process flush, after all writers have closed the disk. Gets a timeout in
 * milliseconds.
 * @throws PluginError `DeviceInUse`, `FlushFailed`; with `lossy` only the first.
 */
export async function stopServer(
  { key, path }: Disk,
  { pid }: DiskServer,
  record: ServedRecord | undefined,
  lossy: boolean,
  flush: (timeout?: number) => Promise<void>,
): Promise<void> {
  const ask = (work: () => Promise<void>): Promise<void> =>
    tolerate(lossy, () => unlessDead(key, pid, path, work));
  liftLimits(key, endTimeout / 1000);
  // Resume the process, because it must flush before it exits. The headroom suffices for that.
  if (!(await resumeWrites({ key, path, pid })) && !lossy) {
    await requireWritten(pid, path);
    await resumeWrites({ key, path, pid });
  }
  if (existsSync(processPaths(key).qmp)) {
    await ask(() => recoverResize({ key, path, pid, device: record?.nbd }));
  }
  const isWritten = record?.mode === 'read-write';
  if (!lossy) await requireWritten(pid, path);
  // A device without a connection cannot be flushed, and its last requests keep it open. The process has all acknowledged writes.
  const isCut = hasHungUp(key);
  if (isCut && record?.nbd !== undefined) cutDevice(key, record.nbd);
  await disconnectDevice(key, record?.nbd, isWritten && !isCut, lossy);
  faultPoint('deactivate.disconnected');
  // A process that is already ending takes no commands.
  const canFlush = record?.process !== undefined && existsSync(processPaths(key).qmp);
  const timeout = lossy ? lossyFlushTimeout : undefined;
  if (isWritten && canFlush) await ask(() => flush(timeout));
  if (existsSync(processPaths(key).qmp)) {
    await ask(() => endCopies({ key, path, pid }, timeout));
  }
  await endProcess(key, pid, path, lossy ? lossyTimeout : endTimeout);
}

/**
 * Sends commands to a disk's process. If the process dies meanwhile, the disk counts as stopped, as if the
 * process had died before.
 */
async function unlessDead(key: string, pid: number, path: string, work: () => Promise<void>): Promise<void> {
  try {
    await work();
  } catch (error) {
    const isSilent = error instanceof PluginError && error.name === 'DiskUnresponsive';
    if (!isSilent || !(await waitForExit(key, pid, lossyTimeout))) throw error;
    log('error', `The process ${pid} of the image ${path} died while its disk was deactivated.`);
  }
}
