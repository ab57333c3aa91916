/** The multipath maps of the device mapper, managed by multipathd if it runs. */
import { existsSync, mkdirSync, readFileSync, rmSync } from 'node:fs';
import { dirname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { writeFileAtomically } from '../../src/atomic-file.ts';
import { hostPaths } from '../../src/host-paths.ts';
import { withLockFile } from '../../src/locks/lock-file.ts';
import { log } from '../../src/posix/log.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { isSystemdHost } from '../../src/systemd/booted.ts';
import { unitStates } from '../../src/systemd/unit-states.ts';
import { waitUntil } from '../../src/wait.ts';
import { attempt, run } from './host-command.ts';
import type { DiskPath } from './paths.ts';
import { type MapAttributes, readDeviceNumber, readHolders, readMap, readMaps } from './sysfs.ts';

/** multipathd reads additional settings from this folder. */
const settingsFolder = '/etc/multipath/conf.d';
/** The LUNs of which multipathd makes maps. */
const knownLuns = '/etc/multipath/wwids';
/** Milliseconds for udev to handle the events of a LUN's disks, and then for multipathd to make a map with all paths. */
const mapLimits = { udev: 120_000, multipathd: 20_000 };
/** Milliseconds for another call to change multipathd's settings. */
const settingsTimeout = 20_000;
/** Milliseconds for one command about a map. */
const timeout = 15_000;
/** The pauses grow, because each failed removal makes udev read the map again. */
const removal = { timeout: 20_000, atFirst: 200, every: 3_000 };

/**
 * The multipath map of a LUN. Waits until it has all paths. I/O to the map waits while no path works.
 *
 * @param paths at least one.
 * @returns such as `/dev/dm-3`; undefined if there is neither multipathd nor a map.
 * @throws PluginError `MultipathFailed` if multipathd makes no map, or a map that fails I/O without a path.
 */
export async function multipathDevice(
  scsiId: string,
  paths: readonly DiskPath[],
): Promise<string | undefined> {
  if (await multipathdRuns()) {
    await configureQueueing(scsiId);
    const map = await waitForMap(scsiId, paths);
    await ensureQueueing(map);
    return mapNode(map);
  }
  // A stopped multipathd may have left a map. Then the paths can be used only through it.
  const map = mapOf(scsiId);
  if (map === undefined) return undefined;
  await ensureQueueing(map);
  return mapNode(map);
}

/** The kernel's own node of a map. A busy udev makes the link in /dev/mapper much later, and removes that of an earlier map as late. */
export function mapNode({ device }: MapAttributes): string {
  return `/dev/${device}`;
}

/** The map of a LUN; undefined if there is none. */
export function mapOf(scsiId: string): MapAttributes | undefined {
  return readMaps().find(({ uuid }) => uuid === `mpath-${scsiId}`);
}

/** The multipath map that has a disk, such as `sdb`, as a path. */
export function mapOver(disk: string): MapAttributes | undefined {
  return readHolders(disk)
    .flatMap((holder) => readMap(holder) ?? [])
    .find(({ uuid }) => uuid.startsWith('mpath-'));
}

/**
 * Removes an unused map. First makes its I/O fail, because it could wait forever for a path.
 *
 * Tries repeatedly, because an open map cannot be removed. udev opens it after each write, such as the wipe of an SR.
 *
 * @throws PluginError `MultipathFailed`.
 */
export async function flushMap({ name, uuid }: MapAttributes, waiting = removal): Promise<void> {
  const isGone = (): boolean => !readMaps().some((map) => map.uuid === uuid);
  let output = '';
  const remove = async (): Promise<boolean> => {
    await attempt('dmsetup', ['message', name, '0', 'fail_if_no_path'], { timeout });
    ({ output } = await attempt('multipath', ['-f', name], { timeout }));
    return isGone();
  };
  if (await waitUntil(async () => isGone() || (await remove()), waiting)) return;
  throw new PluginError(
    'MultipathFailed',
    `The multipath map ${name} cannot be removed (${output || 'multipath -f did nothing'}). Stop the program that uses it, and repeat the call.`,
  );
}

/**
 * Keeps multipathd from making a map of a LUN again. With that map, sm finds the LUN in use unless the host
 * has multipathing. The next attach makes the LUN known again.
 */
export async function forgetLun(scsiId: string): Promise<void> {
  if (!existsSync(knownLuns) || !readFileSync(knownLuns, 'utf8').includes(`/${scsiId}/`)) return;
  const { output, exitCode } = await attempt('multipath', ['-w', scsiId], { timeout });
  if (exitCode !== 0) log('warning', `${knownLuns} still lists the LUN ${scsiId}: ${output}`);
}

/** Resizes a map to the size of its paths. */
export async function resizeMap({ name }: MapAttributes): Promise<void> {
  const { output, exitCode } = await attempt('multipathd', ['resize', 'map', name], { timeout });
  // multipathd reports failures in its output, not in its exit code.
  if (exitCode !== 0 || !/^ok$/i.test(output)) log('warning', `multipathd did not resize ${name}: ${output}`);
}

/** Removes our settings for a LUN from multipathd's configuration. */
export function removeQueueing(scsiId: string): void {
  rmSync(settingsFile(scsiId), { force: true });
}

/**
 * Applies the host's own settings again to the map of a LUN that stays on this host.
 *
 * First clears the map's queue flag, because multipathd sets it if the host's settings say so, but never
 * clears it.
 */
export async function restoreQueueing(scsiId: string): Promise<void> {
  const map = mapOf(scsiId);
  if (map !== undefined) await attempt('dmsetup', ['message', map.name, '0', 'fail_if_no_path'], { timeout });
  if (map === undefined && !existsSync(settingsFile(scsiId))) return;
  removeQueueing(scsiId);
  if (await multipathdRuns()) await attempt('multipathd', ['reconfigure'], { timeout });
}

/**
 * @throws PluginError `SystemdUnavailable`, because multipathd must not lose a path that this plugin uses
 * directly.
 */
async function multipathdRuns(): Promise<boolean> {
  if (!isSystemdHost()) return false;
  const unit = 'multipathd.service';
  const state = (await unitStates([unit])).get(unit)?.active ?? '';
  return ['active', 'activating', 'reloading'].includes(state);
}

/**
 * Configures multipathd to queue I/O while a LUN has no path. A flag on the map alone is not enough, because
 * multipathd resets it with each new table.
 */
async function configureQueueing(scsiId: string): Promise<void> {
  await withLockFile(
    `${hostPaths.run}/multipath.lock`,
    settingsTimeout,
    "multipathd's settings",
    async () => {
      const text = settingsFor(scsiId);
      const file = settingsFile(scsiId);
      if (existsSync(file) && readFileSync(file, 'utf8') === text) return;
      mkdirSync(settingsFolder, { recursive: true });
      writeFileAtomically(file, text, 0o644);
      await run('multipathd', ['reconfigure'], { timeout });
    },
  );
}

/** multipathd's settings for a LUN. */
export function settingsFor(scsiId: string): string {
  return `# Made by gfs2-iscsi-sr, which removes it when the SR is detached: an I/O error would cost gfs2 this host.
multipaths {
	multipath {
		wwid "${scsiId}"
		no_path_retry queue
	}
}
`;
}

function settingsFile(scsiId: string): string {
  return `${settingsFolder}/gfs2-iscsi-sr-${encodeURIComponent(scsiId)}.conf`;
}

/**
 * Waits for a map with all paths. Adds those that multipathd does not add by itself.
 *
 * multipathd gets the SCSI id of a disk from udev. A login brings all LUNs of a target, and sm's rules run
 * programs for each of them. So udev can be far behind on a busy host, and multipathd's time begins later.
 *
 * @throws PluginError `MultipathFailed` if there is no map.
 */
export async function waitForMap(
  scsiId: string,
  paths: readonly Pick<DiskPath, 'device'>[],
  limits = mapLimits,
): Promise<MapAttributes> {
  const disks = paths.map(({ device }) => device.slice('/dev/'.length));
  const udevEnd = performance.now() + limits.udev;
  let multipathdEnd: number | undefined;
  let offerAt = performance.now() + 1_000;
  for (;;) {
    const map = mapOf(scsiId);
    const left = disks.filter((disk) => mapOver(disk) === undefined);
    if (map !== undefined && left.length === 0) return map;
    const now = performance.now();
    const examined = disks.find(hasUdevRecord);
    const isUdevLate = map === undefined && (examined === undefined || hasUdevQueue());
    if (isUdevLate && now < udevEnd) multipathdEnd = undefined;
    else multipathdEnd ??= now + limits.multipathd;
    if (multipathdEnd !== undefined && now >= multipathdEnd) {
      if (map === undefined)
        throw examined === undefined || isUdevLate ? lateUdev(scsiId, disks) : noMap(scsiId, examined);
      log('warning', `multipathd has left ${left.join(', ')} out of the map ${map.name}.`);
      return map;
    }
    if (now >= offerAt && (map !== undefined || examined !== undefined || now >= udevEnd)) {
      offerAt = now + 4_000;
      // By default, multipathd accepts only LUNs that it has had before.
      if (map === undefined) await attempt('multipath', ['-a', `/dev/${examined ?? disks[0]}`], { timeout });
      for (const disk of left) await attempt('multipathd', ['add', 'path', disk], { timeout });
    }
    await sleep(200);
  }
}

/** The record may be that of an earlier disk with the same number, until udev has handled its removal. */
function hasUdevRecord(disk: string): boolean {
  return existsSync(`${hostPaths.udev}/b${readDeviceNumber(disk)}`);
}

/** udev keeps this file beside its database while it has events to handle. */
function hasUdevQueue(): boolean {
  return existsSync(`${dirname(hostPaths.udev)}/queue`);
}

function lateUdev(scsiId: string, disks: readonly string[]): PluginError {
  return new PluginError(
    'MultipathFailed',
    `multipathd makes no map of the LUN ${scsiId}, because udev has not examined its disks (${disks.join(', ')}). Run "udevadm settle", and repeat the call. If that fails, check "systemctl status systemd-udevd".`,
  );
}

function noMap(scsiId: string, disk: string): PluginError {
  return new PluginError(
    'MultipathFailed',
    `multipathd runs on this host but makes no map of the LUN ${scsiId}. Run "multipath -v3 /dev/${disk}" to see the reason, and remove the LUN from the blacklist in /etc/multipath.conf.`,
  );
}

async function ensureQueueing({ name }: MapAttributes): Promise<void> {
  const queues = async (): Promise<boolean> => {
    const { stdout } = await run('dmsetup', ['table', name], { timeout });
    return stdout.includes('queue_if_no_path');
  };
  if (await queues()) return;
  const { output } = await attempt('dmsetup', ['message', name, '0', 'queue_if_no_path'], { timeout });
  if (await queues()) return;
  throw new PluginError(
    'MultipathFailed',
    `The multipath map ${name} does not let I/O wait while it has no path (${output || 'no_path_retry is not queue'}); set no_path_retry to queue for it in /etc/multipath.conf.`,
  );
}
