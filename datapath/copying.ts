/** Data.copy, mirror, stat, cancel, destroy and ls: the operations on copies of running disks. */
import { setTimeout as sleep } from 'node:timers/promises';
import { faultPoint } from '../src/fault-point.ts';
import { PluginError } from '../src/smapi/errors.ts';
import type { Operation, Status } from '../src/smapi/interface.ts';
import { type ActivationRecord, withActivationState } from './disks/activation-state.ts';
import {
  type CopyKind,
  type CopyOutcome,
  type CopyRecord,
  type CopyState,
  findCopy,
  forgetCopy,
  giveUpMirror,
  giveUpMirrors,
  isReliedOn,
  listCopies,
  markReported,
  newCopy,
  parseCopyId,
  writeCopy,
} from './disks/copies.ts';
import { type ActiveDisk, type Disk, type DiskDriver, findActive } from './disks/driver.ts';
import { isProcessOf } from './disks/process.ts';
import { parseRemoteExport } from './disks/remote-export.ts';

/** Milliseconds that Data.stat waits for a running copy to end, because xapi otherwise asks again at once. */
const statTimeout = 1_000;
/** Milliseconds between two polls of the copy. */
const statInterval = 200;

/**
 * Starts to copy an active disk to an NBD server. The disk's process continues the copy after this call.
 *
 * @throws PluginError `BadRemote`, `CopyUnsupported`, `DiskInactive`; as `begin` of the driver's copying.
 */
export async function beginCopying<R extends ActivationRecord, Server>(
  driver: DiskDriver<R, Server>,
  disk: Disk,
  kind: CopyKind,
  remote: string,
): Promise<Operation> {
  const target = parseRemoteExport(remote);
  const { copying } = driver;
  if (copying === undefined) throw unsupported(disk);
  return await withActiveDisk(driver, disk, async ({ server, record }) => {
    // The copy would miss the writes of other hosts.
    if (record.sharable) throw unsupported(disk);
    // A caller that starts a new mirror has given up the previous one.
    if (kind === 'mirror') giveUpMirrors(disk.key);
    const copy = newCopy(kind, disk.key, disk.path, copying.processOf(server));
    writeCopy(copy);
    faultPoint('copy.recorded');
    try {
      await copying.begin(disk, server, copy, target);
    } catch (error) {
      // After a timeout the process may still start the copy, so its record must stay.
      if (!(error instanceof PluginError && error.name === 'DiskUnresponsive')) forgetCopy(copy.id);
      throw error;
    }
    faultPoint('copy.begun');
    return toOperation(copy);
  });
}

/**
 * Prepares an active disk for writes over a connection that another process passes.
 *
 * @returns the path of the socket that receives the connection.
 * @throws PluginError `DiskInactive`; as `takeConnection` of the driver.
 */
export async function openToConnection<R extends ActivationRecord, Server>(
  driver: DiskDriver<R, Server>,
  disk: Disk,
): Promise<string> {
  return await withActiveDisk(driver, disk, async ({ server, record }) => {
    const socket = await driver.takeConnection?.(disk, server, record);
    if (socket === undefined) throw unsupported(disk);
    return socket;
  });
}

/** Reports the state of a copy. Waits a moment for a running copy, because it may end soon. */
export async function describeCopy<R extends ActivationRecord, Server>(
  driver: DiskDriver<R, Server>,
  operation: Operation,
): Promise<Status> {
  for (const end = performance.now() + statTimeout; ; await sleep(statInterval)) {
    const copy = requireCopy(operation);
    const found = await pollCopy(driver, copy);
    if (found.state === 'running' && performance.now() < end) continue;
    if (found.state === 'complete' && isUnreported(copy)) {
      // Poll once more. From now on, the release of the disk reports a failed mirror.
      markReported(copy);
      continue;
    }
    const progress = found.state === 'running' ? found.progress : undefined;
    return {
      failed: found.state === 'failed',
      complete: found.state === 'complete',
      ...(progress === undefined ? {} : { progress }),
    };
  }
}

/** Whether a running mirror has not been reported as complete yet. */
function isUnreported(copy: CopyRecord): boolean {
  return parseCopyId(copy).kind === 'mirror' && copy.outcome === undefined && !isReliedOn(copy);
}

/** Cancels a copy that is still running. */
export async function cancelCopying<R extends ActivationRecord, Server>(
  driver: DiskDriver<R, Server>,
  operation: Operation,
): Promise<void> {
  const copy = requireCopy(operation);
  if (copy.outcome === undefined && isDiskRunning(copy)) await driver.copying?.cancel(copy);
  giveUpMirror(copy);
}

/**
 * Forgets a copy that has ended.
 *
 * @throws PluginError `CopyUnderWay`.
 */
export async function forgetCopying<R extends ActivationRecord, Server>(
  driver: DiskDriver<R, Server>,
  operation: Operation,
): Promise<void> {
  const copy = requireCopy(operation);
  await pollCopy(driver, copy);
  if (requireCopy(operation).outcome === undefined) {
    throw new PluginError(
      'CopyUnderWay',
      `The operation ${copy.id} is still copying the disk of the image ${copy.path}. Stop it by Data.cancel first.`,
    );
  }
  forgetCopy(copy.id);
}

/** Lists all copies that this host remembers. */
export function listOperations(): readonly Operation[] {
  return listCopies().map(toOperation);
}

/** Runs an action on an active disk. No other call activates or releases the disk meanwhile. */
async function withActiveDisk<T, R extends ActivationRecord, Server>(
  driver: DiskDriver<R, Server>,
  disk: Disk,
  work: (active: ActiveDisk<R, Server>) => Promise<T>,
): Promise<T> {
  return await withActivationState(disk.key, disk.path, driver.isRecord, async (state) => {
    const active = await findActive(driver, disk, state);
    if (active === undefined) throw inactive(disk);
    return await work(active);
  });
}

async function pollCopy<R extends ActivationRecord, Server>(
  { copying }: DiskDriver<R, Server>,
  copy: CopyRecord,
): Promise<CopyState> {
  if (copy.outcome !== undefined) return copy.outcome;
  if (copying === undefined) throw unknownOperation(copy.id);
  if (!isDiskRunning(copy)) return endedWithDisk(copy);
  try {
    return await copying.poll(copy);
  } catch (error) {
    if (!(error instanceof PluginError && error.name === 'DiskUnresponsive')) throw error;
    // The process has just ended, or it waits for its storage or for the target.
    return isDiskRunning(copy) ? { state: 'running' } : endedWithDisk(copy);
  }
}

/**
 * The outcome of a copy whose disk has stopped. A regular release records the outcome, so a missing one means
 * failure.
 */
function endedWithDisk(copy: CopyRecord): CopyOutcome {
  const recorded = findCopy(copy.id)?.outcome;
  if (recorded !== undefined) return recorded;
  const outcome: CopyOutcome = { state: 'failed', failure: 'the process of the disk has ended' };
  writeCopy({ ...copy, outcome });
  return outcome;
}

function isDiskRunning(copy: CopyRecord): boolean {
  return isProcessOf(parseCopyId(copy).key, copy.pid);
}

function toOperation(copy: CopyRecord): Operation {
  return [parseCopyId(copy).kind === 'mirror' ? 'MirrorV1' : 'CopyV1', copy.id];
}

function requireCopy([, id]: Operation): CopyRecord {
  const copy = findCopy(id);
  if (copy !== undefined) return copy;
  throw unknownOperation(id);
}

function unknownOperation(id: string): PluginError {
  return new PluginError(
    'OperationUnknown',
    `This host has no operation ${id}. It has expired, or the host has been rebooted since.`,
  );
}

function unsupported({ path }: Disk): PluginError {
  return new PluginError(
    'CopyUnsupported',
    `The disk of the image ${path} cannot be copied while it runs. Only qcow2 disks, raw volumes, and disks on iSCSI targets can, unless they are sharable. Shut its VM down, and copy the VM (xe vm-copy).`,
  );
}

function inactive({ path }: Disk): PluginError {
  return new PluginError(
    'DiskInactive',
    `The disk of the image ${path} does not run on this host, so it cannot be mirrored. Start its VM and then move it, or copy the VM (xe vm-copy) and destroy this one.`,
  );
}
