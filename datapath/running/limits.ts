/** Changes the limits of disks that run on this host. */
import { isDeepStrictEqual } from 'node:util';
import { PluginError } from '../../src/smapi/errors.ts';
import { type ActivationRecord, isRecorded, withActivationState } from '../disks/activation-state.ts';
import { type Disk, type DiskDriver, diskOf, findActive } from '../disks/driver.ts';
import { liftedFor, readLimits, writeLimits } from '../disks/limits.ts';
import { findScheme } from '../schemes/index.ts';

/** Whether the disks of a scheme, such as `qcow2+file`, can have limits. */
export function hasLimits(scheme: string): boolean {
  return findScheme(`${scheme}:`)?.withDriver((driver) => driver.hasLimits) === true;
}

/**
 * Gives a running disk the limits that a URI names.
 *
 * @returns false if this host does not run the disk.
 * @throws PluginError `LimitsPending`, `LockTimeout`.
 */
export async function applyLimits(uri: string): Promise<boolean> {
  return (await findScheme(uri)?.withDriver((driver) => apply(driver, diskOf(driver, uri)))) === true;
}

async function apply<R extends ActivationRecord, Server>(
  driver: DiskDriver<R, Server>,
  disk: Disk,
): Promise<boolean> {
  const { key, path, limits = {} } = disk;
  if (!isRecorded(key)) return false;
  const isApplied = (): boolean => isDeepStrictEqual(readLimits(key) ?? {}, limits);
  const isRunning =
    isApplied() ||
    (await withActivationState(key, path, driver.isRecord, async (state) => {
      if ((await findActive(driver, disk, state)) === undefined) return false;
      if (readLimits(key) !== undefined) writeLimits(key, limits);
      if (!isApplied()) throw pending(path, 'was started by an earlier version. Migrate or restart its VM');
      return true;
    }));
  const minutes = Math.floor(liftedFor(key) / 60);
  if (!isRunning || disk.limits === undefined || minutes === 0) return isRunning;
  throw pending(
    path,
    `runs without limits for up to ${minutes + 1} minutes, because its VM began to migrate or suspend`,
  );
}

function pending(path: string, why: string): PluginError {
  return new PluginError('LimitsPending', `The limits are stored, but the disk of the image ${path} ${why}.`);
}
