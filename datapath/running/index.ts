/** The volume plugin's access to disks that run on this host. */
import { openFiles } from '../../src/proc.ts';
import { type ActivationRecord, isRecorded, withActivationState } from '../disks/activation-state.ts';
import { type DiskDriver, diskOf, findActive } from '../disks/driver.ts';
import { listDiskProcesses } from '../disks/process.ts';
import type { RunningDisk } from '../disks/running-disk.ts';
import { ensureFreeSpaceWatcher } from '../free-space/ensure-watcher.ts';
import { atRunningAddress } from '../schemes/address.ts';
import { findScheme } from '../schemes/index.ts';

export { type BackEnd, listBackEnds } from '../block-device/back-ends.ts';
export { isDom0 } from '../disks/domains.ts';
export {
  type DiskLimits,
  isLimit,
  type LimitKind,
  limitKinds,
  limitRanges,
  toLimits,
} from '../disks/limits.ts';
export { type DiskCounters, readCounters, type Traffic } from '../disks/meters.ts';
export type { DiskMerging, MergePair, PreparedImage, RunningDisk } from '../disks/running-disk.ts';
export { restoreFreeSpaceWatcher } from '../free-space/ensure-watcher.ts';
export { freeSpaceReader } from '../free-space/read-space.ts';
export {
  arrayThresholds,
  limitToArray,
  type PauseThresholds,
  pauseThresholds,
  type Space as FreeSpace,
  untilNextCheck,
} from '../free-space/thresholds.ts';
export {
  isRunning,
  listPausedDisks,
  listWrittenDisks,
  type WrittenDisk,
} from '../free-space/written-disks.ts';
export { type Damage, forgetDamage, isDamage, listNotedDamage, noteDamage } from '../images/damage.ts';
export { removeFlushDevices } from '../loop/flush-device.ts';
export { type LostDisk, listLostDisks } from '../schemes/lost-disks.ts';
export { type ActiveDisk, listActiveDisks } from './active-disks.ts';
export { listDamagedDisks } from './damaged-disks.ts';
export { applyLimits, hasLimits } from './limits.ts';
export { stopOrphanedDisks } from './orphaned-disks.ts';
export { type ReleasedMoves, releaseMoves } from './release-moves.ts';

/** Whether this host may run the disk of a URI. Checks only the host's records. */
export function mayRunHere(uri: string): boolean {
  return findScheme(uri)?.withDriver((driver) => isRecorded(diskOf(driver, uri).key)) === true;
}

/**
 * Runs an action on a disk that runs read-write on this host. No other call activates or releases the disk
 * meanwhile.
 *
 * @returns undefined if this host does not run the disk.
 * @throws PluginError `LockTimeout`; as the `control` of its driver.
 */
export async function withRunningDisk<T>(
  uri: string,
  work: (disk: RunningDisk) => Promise<T>,
): Promise<T | undefined> {
  const scheme = findScheme(uri);
  if (scheme === undefined || !mayRunHere(uri)) return undefined;
  return await atRunningAddress({ scheme, uri }, (running) =>
    running.scheme.withDriver((driver) => withActiveDisk(driver, running.uri, work)),
  );
}

async function withActiveDisk<T, R extends ActivationRecord, Server>(
  driver: DiskDriver<R, Server>,
  uri: string,
  work: (disk: RunningDisk) => Promise<T>,
): Promise<T | undefined> {
  const disk = diskOf(driver, uri);
  return await withActivationState(disk.key, disk.path, driver.isRecord, async (state) => {
    const active = await findActive(driver, disk, state);
    if (active?.record.mode !== 'read-write' || driver.control === undefined) return undefined;
    const { server, record } = active;
    const running = { ...(await driver.control(disk, server, record, state)), path: record.path };
    return await work(driver.pausing === undefined ? withWatcher(running) : running);
  });
}

/** A disk that the kernel serves needs no watcher, until it gets an overlay. */
function withWatcher(disk: RunningDisk): RunningDisk {
  const { prepare } = disk;
  if (prepare === undefined) return disk;
  return {
    ...disk,
    async prepare(image) {
      await ensureFreeSpaceWatcher();
      return await prepare(image);
    },
  };
}

/** Lists the open files of all processes that serve disks of this host, including those without a record. */
export function listServedFiles(): readonly string[] {
  return listDiskProcesses().flatMap(openFiles);
}
