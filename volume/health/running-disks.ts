/**
 * Describes problems of an SR's running disks: they are paused because the SR is full, or their processes
 * have ended.
 */
import {
  type ActiveDisk,
  arrayThresholds,
  type LostDisk,
  limitToArray,
  listActiveDisks,
  listLostDisks,
  listPausedDisks,
  pauseThresholds,
} from '../../datapath/running/index.ts';
import { arraySpaceOf } from '../../src/array-space.ts';
import { formatSize } from '../../src/size.ts';
import type { AttachedSr } from '../attached/attached.ts';
import { imagesFolder } from '../layout/sr-folder.ts';
import type { Space } from '../providers/index.ts';
import { readGcNotes } from '../store/gc-notes.ts';

/** The images of an SR whose disks are paused on this host until the SR has free space. */
export function listPausedImages(sr: Pick<AttachedSr, 'path'>): readonly string[] {
  return ofSr(sr, listPausedDisks()).map(({ path }) => path);
}

/** The disks of an SR that are in use on this host. */
export function listDisksOf(sr: Pick<AttachedSr, 'path'>): readonly ActiveDisk[] {
  return ofSr(sr, listActiveDisks());
}

/** The disks whose images belong to an SR. */
export function ofSr<D extends { readonly path: string }>(
  sr: Pick<AttachedSr, 'path'>,
  disks: readonly D[],
): readonly D[] {
  return disks.filter(({ path }) => path.startsWith(`${imagesFolder(sr.path)}/`));
}

/**
 * Describes the disks of an SR whose processes have ended while VMs used them; undefined if there are none.
 */
export function describeLostDisks(sr: Pick<AttachedSr, 'path'>): string | undefined {
  return describeLost(ofSr(sr, listLostDisks()));
}

/** Describes lost disks that belong to no attached SR, such as disks on other iSCSI targets. */
export function describeOtherLostDisks(srs: readonly Pick<AttachedSr, 'path'>[]): string | undefined {
  return describeLost(listLostDisks().filter((disk) => srs.every((sr) => ofSr(sr, [disk]).length === 0)));
}

function describeLost(disks: readonly LostDisk[]): string | undefined {
  const lost = disks.map(({ path }) => path);
  if (lost.length === 0) return undefined;
  const more = lost.length === 1 ? '' : ` and ${lost.length - 1} more`;
  return `The process of the running disk of ${lost[0]}${more} has ended, so its VM gets I/O errors. Writes since the last flush may be lost. Force the VM to shut down, and start it again.`;
}

/** Describes the lack of free space in an SR. Returns undefined if there is enough, and no disk is paused. */
export function describeFreeSpace(sr: Pick<AttachedSr, 'path' | 'uuid'>, space: Space): string | undefined {
  const paused = listPausedImages(sr).length;
  const filesystem = { free: Number(space.free), total: Number(space.total) };
  const { free, total, array } = limitToArray(filesystem, arraySpaceOf(sr.path));
  const { low, high } = pauseThresholds(total);
  if (paused === 0 && free >= low) return undefined;
  const disks =
    paused === 0
      ? 'Qcow2 and VHD disks that write are paused'
      : `${paused === 1 ? 'One running disk is' : `${paused} running disks are`} paused on this host`;
  if (array !== undefined) {
    const enough = formatBytes(arrayThresholds(total).high);
    return `The array has only ${formatBytes(array.free ?? 0)} left for the SR's LUN ${array.lun}. ${disks} until it has ${enough}. Raw disks cannot be paused, and get I/O errors when no space is left. Add space to the LUN's pool on the array. Or destroy snapshots or volumes, and run gfs2-sr gc run ${sr.uuid} and then gfs2-sr sr trim ${sr.uuid}.`;
  }
  const { advice } = readGcNotes(sr.uuid);
  return `The SR is full, with ${formatSize(space.free)} left. ${disks} until ${formatBytes(high)} are free. Raw disks cannot be paused, and get I/O errors when no space is left. Destroy snapshots or volumes and run gfs2-sr gc run ${sr.uuid}, or grow the SR.${advice === undefined ? '' : ` ${advice}`}`;
}

/** Describes a space warning of the array below an SR, before any disk is paused. */
export function describeArrayWarning(sr: Pick<AttachedSr, 'path'>): string | undefined {
  const array = arraySpaceOf(sr.path);
  if (array?.isLow !== true) return undefined;
  const left = array.free === undefined ? '' : ` (${formatBytes(array.free)})`;
  return `The array warns that little space is left${left} for the SR's LUN ${array.lun}. Add space to the LUN's pool on the array before its guests have to wait.`;
}

function formatBytes(bytes: number): string {
  return formatSize(BigInt(Math.ceil(bytes)));
}
