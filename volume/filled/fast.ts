/** Fast disks: volumes on a preallocated raw image. */

import { existsSync, statSync } from 'node:fs';
import { fastFormat } from '../../formats/index.ts';
import {
  isPreallocated,
  markPreallocated,
  preallocate,
  stepBesideGuest,
} from '../../formats/raw/preallocation.ts';
import type { AttachedSr } from '../attached/attached.ts';
import { findImage, type Image, listChain, setPhysicalSize } from '../catalog/images.ts';
import type { CatalogReader } from '../catalog/locked.ts';
import { allocatedSize } from '../images/allocation.ts';
import { imageFile, imagesFolder } from '../layout/sr-folder.ts';
import { keepHeadroom, requireCopySpace } from '../space/headroom.ts';
import { changeCatalog, readCatalog } from '../store/catalog.ts';
import type { Progress } from '../tasks/run.ts';
import { getVolume } from '../volumes/base.ts';
import { roundSize } from '../volumes/size.ts';

/** Bytes that a stopped disk gets at once. */
const step = 512 << 20;

/** Whether the new volumes of an SR are fast disks. */
export function makesFastDisks(folder: string): boolean {
  return isPreallocated(imagesFolder(folder));
}

/** The preallocated image on which an image builds, or that image itself. Undefined for a thin disk. */
export function findFastRoot(database: CatalogReader, folder: string, image: Image): Image | undefined {
  const root = listChain(database, image).at(-1) ?? image;
  return root.format === fastFormat && isPreallocated(imageFile(folder, root)) ? root : undefined;
}

/**
 * Gives a raw image all its space. No disk may run on it.
 *
 * @throws as preallocate.
 */
export async function makeFast(folder: string, image: Image, progress: Progress): Promise<void> {
  const file = imageFile(folder, image);
  await preallocate(file, 0, Number(image.virtualSize), { ...progress, step });
  markPreallocated(file, true);
}

/**
 * Allocates the space by which a fast disk is about to grow. That takes long, so the catalog is not locked meanwhile.
 *
 * @throws NumberedError `NoSpace`; as preallocate.
 */
export async function allocateGrowth(sr: AttachedSr, key: string, bytes: bigint): Promise<void> {
  const root = await readCatalog(sr, ({ database }) => {
    const { image, readWrite } = getVolume(database, key);
    // A merge allocates the growth of a disk with snapshots. Until then it is thin, as are clones.
    const isOwn = readWrite && image.parent === undefined && bytes > image.virtualSize;
    return isOwn && existsSync(imageFile(sr.path, image))
      ? findFastRoot(database, sr.path, image)
      : undefined;
  });
  if (root === undefined) return;
  const size = roundSize(bytes, root.format);
  const file = imageFile(sr.path, root);
  const lacking = Number(size - (allocatedSize(file) ?? 0n));
  await readCatalog(sr, ({ database }) =>
    requireCopySpace(database, sr.path, lacking, 'The growth of this fast disk takes'),
  );
  await keepHeadroom(sr.path, new AbortController().signal, (signal) =>
    preallocate(file, statSync(file).size, Number(size), { signal, step: stepBesideGuest }),
  );
  await notePhysicalSize(sr, root);
}

export async function notePhysicalSize(sr: AttachedSr, image: Image): Promise<void> {
  await changeCatalog(sr, ({ database }) => {
    const bytes = findImage(database, image.uuid) && allocatedSize(imageFile(sr.path, image));
    if (bytes !== undefined) setPhysicalSize(database, image.uuid, bytes);
  });
}
