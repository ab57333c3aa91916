import { findSrImage, noteHandOver } from '../formats/locks/index.ts';
import { completeEvenIfLate } from '../src/call/deadline.ts';
import { faultPoint } from '../src/fault-point.ts';
import { log } from '../src/posix/log.ts';
import { PluginError } from '../src/smapi/errors.ts';
import { messageOf } from '../src/text/error-message.ts';
import {
  type ActivationRecord,
  type ActivationState,
  findRecord,
  withActivationState,
} from './disks/activation-state.ts';
import { requireCompleteMirrors } from './disks/copies.ts';
import { isGuest, isMove, withoutDomain } from './disks/domains.ts';
import { type ActiveDisk, type Disk, type DiskDriver, forget, reconcile } from './disks/driver.ts';
import { isOrphaned } from './disks/orphaned.ts';
import { findByOtherName, namedByImage } from './disks/other-names.ts';
import { forgetRelease, noteReleased, wasReleased } from './disks/record-index.ts';

/**
 * Releases a disk from a domain. After the last domain, the disk's server stops and releases the locks.
 *
 * Does nothing if the disk is not active for this domain.
 *
 * @param lossy see DiskDriver.
 * @throws PluginError `DeviceInUse`, `FlushFailed`; `MirrorFailed` after the disk was released. A VM's
 * shutdown ignores these errors, and does not repeat the call (dp_destroy in storage.ml of xenopsd).
 */
export async function releaseDisk<R extends ActivationRecord, Server>(
  driver: DiskDriver<R, Server>,
  disk: Disk,
  domain: string,
  lossy = false,
): Promise<void> {
  const named = findByOtherName(driver, disk, domain) ?? disk;
  await withActivationState(named.key, named.path, driver.isRecord, (state) => {
    const work = (): Promise<void> => release(driver, named, domain, state, lossy);
    // On storage that hangs, even open(2) and close(2) of a device can wait.
    return lossy ? completeEvenIfLate(`the storage of the image ${named.path}`, work) : work();
  });
}

/**
 * Releases a disk. If its device is still in use, only logs that: the disk is released when the last user
 * closes the device.
 */
export async function detachDisk<R extends ActivationRecord, Server>(
  driver: DiskDriver<R, Server>,
  disk: Disk,
  domain: string,
): Promise<void> {
  try {
    await releaseDisk(driver, disk, domain, true);
  } catch (error) {
    if (!(error instanceof PluginError && error.name === 'DeviceInUse')) throw error;
    log('warning', error.message);
  }
  forgetRelease(disk.key);
}

/**
 * Stops an orphaned disk, which no domain uses although it was not released. Otherwise no other domain or
 * host could activate it.
 *
 * xenopsd does not repeat a failed call when it shuts down a VM. xapi does not even make the call while the
 * volume's storage cannot be read (dp_destroy2 of xapi-storage-script).
 *
 * @returns whether the disk was orphaned.
 * @throws as releaseDisk.
 */
export async function stopOrphanedDisk<R extends ActivationRecord, Server>(
  driver: DiskDriver<R, Server>,
  disk: Disk,
  { record, server }: ActiveDisk<R, Server>,
  state: ActivationState<R>,
): Promise<boolean> {
  if (!(await isOrphaned(record, clientsOf(driver, disk.key)))) return false;
  // The volume may have another image by now.
  const orphan = { ...disk, path: record.path };
  await driver.stop(orphan, server, record, false);
  await forget(driver, orphan, state);
  return true;
}

/** A function that counts the clients of a disk; undefined if its driver cannot count them. */
export function clientsOf<R extends ActivationRecord, Server>(
  driver: DiskDriver<R, Server>,
  key: string,
): (() => number) | undefined {
  return driver.countClients && (() => driver.countClients?.(key) ?? 0);
}

/**
 * Stops an orphaned disk that was activated under another name, before it is activated under its own.
 *
 * @throws as releaseDisk.
 */
export async function stopOrphanedDiskByOtherName<R extends ActivationRecord, Server>(
  driver: DiskDriver<R, Server>,
  disk: Disk,
  domain: string,
): Promise<void> {
  const named = findByOtherName(driver, disk, domain);
  if (named === undefined) return;
  await withActivationState(named.key, named.path, driver.isRecord, async (state) => {
    const active = await reconcile(driver, named, state);
    if (active !== undefined) await stopOrphanedDisk(driver, named, active, state);
  });
}

/**
 * Releases a disk from xapi's moves before a VM runs on it, because the moves are over then. xapi does not
 * repeat their last calls, and ignores failures (post_deactivate_hook in storage_migrate.ml of xen-api).
 *
 * @throws as releaseDisk.
 */
export async function releaseFromMoves<R extends ActivationRecord, Server>(
  driver: DiskDriver<R, Server>,
  disk: Disk,
): Promise<void> {
  const record = findRecord(disk.key, driver.isRecord);
  for (const move of record?.domains.filter(isMove) ?? []) await releaseDisk(driver, disk, move);
}

/** Records that no domain uses a disk any more, in case this call cannot stop it. */
function recordRelease<R extends ActivationRecord>(record: R, state: ActivationState<R>): void {
  try {
    state.write({ ...record, isLeft: true });
  } catch (error) {
    // The disk must be released even if the record cannot be written.
    log('warning', messageOf(error));
  }
}

/** Keeps garbage collection away from a guest's disk for a moment, because the guest may be migrating. */
function announceHandOver(path: string): void {
  try {
    const image = findSrImage(path, false);
    if (image !== undefined) noteHandOver(image);
  } catch (error) {
    // An outdated SR has no garbage collection.
    if (!(error instanceof PluginError && error.name === 'SROutdated')) throw error;
  }
}

async function release<R extends ActivationRecord, Server>(
  driver: DiskDriver<R, Server>,
  named: Disk,
  domain: string,
  state: ActivationState<R>,
  lossy: boolean,
): Promise<void> {
  const before = state.read();
  const recorded = before !== undefined;
  // The volume may have got another image after an incomplete release.
  const disk = { ...named, path: before?.path ?? named.path };
  const active = await reconcile(driver, disk, state, lossy);
  if (active === undefined) {
    if (!recorded && !wasReleased(disk.key)) await endUnrecorded(driver, disk, lossy);
    await forget(driver, disk, state);
    if (!lossy) requireCompleteMirrors(disk);
    return;
  }
  const { record, server } = active;
  const domains = withoutDomain(record.domains, domain);
  if (domains.length === record.domains.length) return;
  if (domains.length === 0) {
    recordRelease(record, state);
    if (!lossy && isGuest(domain) && record.mode === 'read-write') announceHandOver(record.path);
    await driver.stop(disk, server, record, lossy);
    faultPoint('deactivate.unbound');
    await forget(driver, disk, state);
    noteReleased(disk.key);
    if (!lossy) requireCompleteMirrors(disk);
  } else {
    state.write({ ...record, domains });
  }
}

/**
 * Stops the server of a disk without a record, for example after someone emptied /run. Also finds servers
 * under the names of earlier versions.
 */
async function endUnrecorded<R extends ActivationRecord, Server>(
  driver: DiskDriver<R, Server>,
  disk: Disk,
  lossy: boolean,
): Promise<void> {
  for (const named of [disk, namedByImage(driver.scheme, disk)]) {
    const server = named && (await driver.find(named, undefined));
    if (named === undefined || server === undefined) continue;
    await driver.stop(named, server, undefined, lossy);
    if (named !== disk) await driver.cleanUp(named, undefined);
  }
}
