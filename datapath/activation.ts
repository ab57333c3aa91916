import { faultPoint } from '../src/fault-point.ts';
import { hostUptime } from '../src/proc.ts';
import { PluginError } from '../src/smapi/errors.ts';
import {
  type ActivationMode,
  type ActivationRecord,
  type ActivationState,
  withActivationState,
} from './disks/activation-state.ts';
import { giveUpMirrors } from './disks/copies.ts';
import { canXapiConnectNbd, needsDevice } from './disks/dom0-devices.ts';
import { describeDomain, findRival } from './disks/domains.ts';
import { type Activation, type ActiveDisk, type Disk, type DiskDriver, reconcile } from './disks/driver.ts';
import { ensureFreeSpaceWatcher, notifyWatcher } from './free-space/ensure-watcher.ts';
import { stopOrphanedDisk, stopOrphanedDiskByOtherName } from './release.ts';

/** Activates a disk for a domain, for Datapath.activate and Datapath.activate_readonly. */
export async function activateDisk<R extends ActivationRecord, Server>(
  driver: DiskDriver<R, Server>,
  disk: Disk,
  domain: string,
  mode: ActivationMode,
): Promise<void> {
  await stopOrphanedDiskByOtherName(driver, disk, domain);
  await withActivationState(disk.key, disk.path, driver.isRecord, async (state) => {
    faultPoint('activate.locked');
    const found = await reconcile(driver, disk, state);
    const isForOthers = found !== undefined && !found.record.domains.includes(domain);
    const active = isForOthers && (await stopOrphanedDisk(driver, disk, found, state)) ? undefined : found;
    // Start the watcher before the disk can be written. A repeated call starts it again if it was killed.
    const isWatched = mode === 'read-write' && driver.pausing !== undefined;
    if (isWatched) await ensureFreeSpaceWatcher();
    if (active === undefined) await start(driver, { disk, domain, mode }, state);
    else await join(driver, { disk, domain, mode }, state, active);
    if (isWatched) notifyWatcher(disk.key);
  });
}

/** Adds a domain to a disk that is already active. */
async function join<R extends ActivationRecord, Server>(
  driver: DiskDriver<R, Server>,
  { disk, domain, mode }: Activation,
  state: ActivationState<R>,
  { record, server }: ActiveDisk<R, Server>,
): Promise<void> {
  const holder = record.domains[0] ?? domain;
  // The active disk uses another image of the volume. A volume changes its image path only while its disk is
  // stopped.
  if (record.path !== disk.path) throw inUse(record.path, `is active for ${describeDomain(holder)}`);
  if (record.mode !== mode || record.sharable !== disk.sharable) {
    const how = `${record.mode}${record.sharable ? ' and sharable' : ''}`;
    throw inUse(disk.path, `is active ${how} for ${describeDomain(holder)}`);
  }
  const rival = mode === 'read-write' && !disk.sharable ? findRival(record.domains, domain) : undefined;
  if (rival !== undefined) throw inUse(disk.path, `is active read-write for ${describeDomain(rival)}`);
  await driver.publish(disk, server, record);
  const getsDevice = needsDevice(domain, () => canXapiConnectNbd(driver, disk));
  const served = (getsDevice ? await driver.addDevice?.(disk, record, state) : undefined) ?? record;
  if (record.domains.includes(domain) && record.isLeft !== true) return;
  const domains = [...new Set([...record.domains, domain])];
  state.write({ ...served, domains, takenAt: hostUptime(), isLeft: false });
}

async function start<R extends ActivationRecord, Server>(
  driver: DiskDriver<R, Server>,
  activation: Activation,
  state: ActivationState<R>,
): Promise<void> {
  const { disk } = activation;
  // The domain uses this disk itself from now on, so its earlier mirrors no longer matter.
  giveUpMirrors(disk.key);
  try {
    await driver.start(activation, state);
  } catch (error) {
    if (!(error instanceof PluginError && error.name === 'VolumeInUse')) throw error;
    const unrecorded = await driver.find(disk, undefined);
    if (unrecorded === undefined) throw error;
    if (driver.serves(unrecorded)) {
      throw inUse(disk.path, `${driver.describe(unrecorded)}, for a domain without a record,`);
    }
    // Datapath.detach left this server behind because the disk still had a user.
    await driver.stop(disk, unrecorded, undefined, false);
    await driver.start(activation, state);
  }
}

function inUse(path: string, how: string): PluginError {
  return new PluginError('VolumeInUse', `The image ${path} ${how} on this host; deactivate it there first.`);
}
