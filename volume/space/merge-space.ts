/** The space that merges may take. A merge never makes disks pause, and uses the headroom only to end a pause. */
import {
  type FreeSpace,
  freeSpaceReader,
  listPausedDisks,
  pauseThresholds,
} from '../../datapath/running/index.ts';
import type { AttachedSr } from '../attached/attached.ts';
import type { CatalogReader, CatalogWriter } from '../catalog/locked.ts';
import type { MergeImages } from '../catalog/mergeable.ts';
import { allocatedSize } from '../images/allocation.ts';
import { imageFile, imagesFolder } from '../layout/sr-folder.ts';
import { loadProvider } from '../providers/index.ts';
import { neededSpace } from './needed-space.ts';
import { countReserved, reserveSpace } from './reservations.ts';
import { releaseReserve, sizeOfReserve } from './reserve.ts';

/** The free space of an SR as its disks see it. */
export interface SrSpace extends FreeSpace {
  /** Whether disks are paused, or would be. */
  readonly isFull: boolean;
}

/** This part of the remaining headroom stays for the writes that pass when a paused disk gets the merged image. */
const keptPart = 1 / 4;

/** @throws the filesystem's errors. */
export async function readSrSpace(sr: AttachedSr): Promise<SrSpace> {
  const space = (await freeSpaceReader(sr.path)()) ?? (await askProvider(sr));
  const hasPaused = listPausedDisks().some(({ path }) => path.startsWith(`${imagesFolder(sr.path)}/`));
  return { ...space, isFull: hasPaused || space.free < pauseThresholds(space.total).low };
}

async function askProvider(sr: AttachedSr): Promise<FreeSpace> {
  const { free, total } = (await loadProvider(sr.provider)).space(sr);
  return { free: Number(free), total: Number(total) };
}

/** The bytes that merges may take, without the reserve. */
export function usableForMerges({ free, total, isFull }: SrSpace): number {
  const { low } = pauseThresholds(total);
  return isFull ? Math.floor(free - Math.min(low, free) * keptPart) : free - low;
}

/**
 * Reserves the space for a merge. Releases the SR's reserve if the merge needs it.
 *
 * @returns false if there is too little space.
 */
export async function reserveForMerge(
  database: CatalogWriter,
  sr: AttachedSr,
  images: MergeImages,
): Promise<boolean> {
  const { parent } = images;
  const space = await readSrSpace(sr);
  const usable = Math.floor(
    Math.max(0, usableForMerges(space) - countReserved(database, sr.path, parent.uuid)),
  );
  const needed = Number(await neededSpace(sr.path, images, BigInt(usable)));
  if (needed > usable) {
    // A thin array does not get the reserve's space back.
    if (space.array !== undefined || needed > usable + Number(sizeOfReserve(sr.path))) return false;
    releaseReserve(sr.path);
  }
  reserveSpace(sr.path, parent, Number(allocatedSize(imageFile(sr.path, parent)) ?? 0n) + needed);
  return true;
}

/**
 * Whether the image of a running disk can be frozen and merged. Its guest may write everything again meanwhile, unless the disks are
 * paused.
 *
 * @param held the bytes of that image.
 * @param beyond the bytes that its merge needs.
 */
export async function hasSpaceToFreeze(
  database: CatalogReader,
  sr: AttachedSr,
  held: number,
  beyond: number,
): Promise<boolean> {
  const space = await readSrSpace(sr);
  const needed = beyond + countReserved(database, sr.path);
  if (space.isFull) return needed <= usableForMerges(space) + Number(sizeOfReserve(sr.path));
  return space.free - held - needed >= pauseThresholds(space.total).high;
}
