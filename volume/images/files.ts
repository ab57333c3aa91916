/** The files of images, of any format. */
import { closeSync, constants, fchmodSync, fsyncSync, openSync, rmSync } from 'node:fs';
import { dirname } from 'node:path';
import { formatOfName } from '../../formats/chain/index.ts';
import { formatDriver } from '../../formats/index.ts';
import { makeDiskFile, removeDiskFile } from '../../formats/locks/index.ts';
import { syncDirectory } from '../../src/atomic-file.ts';
import type { Image } from '../catalog/images.ts';
import { imageFile, imageName, locksFolder } from '../layout/sr-folder.ts';
import { allocatedSize } from './allocation.ts';
import { srImage } from './lock.ts';

/** Milliseconds that the storage may take to free the blocks of an image. */
export const freeingLimit = 120_000;

/**
 * Creates the file of an image, durably. The image reads as zeros or as its parent. A failed call leaves no file.
 *
 * @returns the bytes that it takes on the storage.
 */
export async function makeImage(folder: string, image: Image, parent: Image | undefined): Promise<bigint> {
  const file = imageFile(folder, image);
  const backing = parent === undefined ? undefined : { name: imageName(parent), format: parent.format };
  makeDiskFile(srImage(folder, image));
  await formatDriver(image.format).create(file, image.virtualSize, backing);
  syncDirectory(dirname(file));
  return allocatedSize(file) ?? 0n;
}

/**
 * Removes the file of an image, durably, if it exists. The caller has locked the image, unless no other process knows
 * it.
 */
export function removeImageFile(folder: string, image: Pick<Image, 'uuid' | 'format'>): void {
  const file = imageFile(folder, image);
  rmSync(file, { force: true });
  removeDiskFile({ locks: locksFolder(folder), uuid: image.uuid });
  syncDirectory(dirname(file));
}

/**
 * Marks an image as frozen or writable, durably. The datapath checks this mark, because a caller may have an old URI.
 */
export function markFrozen(file: string, frozen: boolean): void {
  const fd = openSync(file, constants.O_RDONLY | constants.O_NOFOLLOW);
  try {
    const format = formatOfName(file);
    if (frozen && format !== undefined) formatDriver(format).noteSize?.(file);
    fchmodSync(fd, frozen ? 0o400 : 0o600);
    fsyncSync(fd);
  } finally {
    closeSync(fd);
  }
}
