/** The end of a merge. The parent holds all data of its child by then, and takes the place of the child. */

import { lstatSync, renameSync } from 'node:fs';
import { dirname } from 'node:path';
import type { DiskMerging } from '../../datapath/running/index.ts';
import { formatDriver, type Inherited } from '../../formats/index.ts';
import { isUsed, lockMerge, type MergeLock, removeDiskFile } from '../../formats/locks/index.ts';
import { syncDirectory } from '../../src/atomic-file.ts';
import { log } from '../../src/posix/log.ts';
import { messageOf } from '../../src/text/error-message.ts';
import { inTransaction } from '../catalog/database.ts';
import {
  findImage,
  type Image,
  isWritable,
  listChain,
  listChildren,
  listWithDescendants,
  removeImage,
  setParent,
  setPhysicalSize,
  setVirtualSize,
} from '../catalog/images.ts';
import { addIntent, removeIntent } from '../catalog/intents.ts';
import type { CatalogReader, CatalogWriter } from '../catalog/locked.ts';
import type { MergeImages } from '../catalog/mergeable.ts';
import { listSwitching, markSwitching, removeMerge, unmarkSwitching } from '../catalog/merges.ts';
import { findVolumeAttribute } from '../catalog/volume-attribute.ts';
import { moveVolumes } from '../catalog/volumes.ts';
import { afterMerge } from '../cbt/index.ts';
import { allocatedSize } from '../images/allocation.ts';
import { writeVolumeAttribute } from '../images/attributes.ts';
import { markFrozen, removeImageFile } from '../images/files.ts';
import { srImage } from '../images/lock.ts';
import { imageFile } from '../layout/sr-folder.ts';
import { backingOn, setBacking } from './backing.ts';
import { assertMerged } from './invariants.ts';
import { stopAt } from './merge-fault-points.ts';

/** Whether the file of the parent can replace the file of the child. */
export function canReplaceChild(folder: string, { parent, child }: MergeImages): boolean {
  if (parent.format !== child.format) return false;
  return formatDriver(parent.format).canReplace(imageFile(folder, parent), imageFile(folder, child));
}

/** Whether a merge can end while a disk runs above both images. */
export function canEndBelowDisk(folder: string, images: MergeImages): boolean {
  const { parent, child } = images;
  return parent.format === child.format
    ? canReplaceChild(folder, images)
    : formatDriver(child.format).changesParent;
}

/**
 * Replaces the file of the child with the file of the parent. Volumes and images that refer to the child need no
 * change. The caller holds the locks of both images.
 */
export function replaceChild(database: CatalogWriter, folder: string, images: MergeImages): void {
  assertMerged(database, images);
  inTransaction(database, () =>
    markSwitching(database, { parent: images.parent.uuid, child: images.child.uuid }),
  );
  stopAt('switching');
  completeReplacement(database, folder, images);
}

/** Safe to repeat after a crash at any step. */
function completeReplacement(database: CatalogWriter, folder: string, { parent, child }: MergeImages): void {
  const from = imageFile(folder, parent);
  const to = imageFile(folder, child);
  if (fileExists(from)) {
    writeVolumeAttribute(from, findVolumeAttribute(database, child.uuid));
    markFrozen(from, !isWritable(database, child.uuid));
    renameSync(from, to);
    syncDirectory(dirname(to));
  }
  stopAt('renamed');
  inTransaction(database, () => {
    setParent(database, child.uuid, parent.parent);
    setPhysicalSize(database, child.uuid, allocatedSize(to) ?? child.physicalSize);
    removeImage(database, parent.uuid);
  });
  removeDiskFile(srImage(folder, parent));
  stopAt('rows');
}

/**
 * Completes replacements whose processes died. If the child is in use, the replacement is cancelled, and the merge can
 * continue later.
 */
export async function recoverMerges(database: CatalogWriter, folder: string): Promise<void> {
  for (const merge of listSwitching(database)) {
    const parent = findImage(database, merge.parent);
    const child = findImage(database, merge.child);
    if (parent === undefined || child === undefined) {
      removeMerge(database, merge);
      continue;
    }
    try {
      // If the file of the parent is missing, it already has the name of the child.
      const isReplaced = !fileExists(imageFile(folder, parent));
      using lock = isReplaced ? undefined : lockPair(database, folder, { parent, child });
      if (isReplaced || lock !== undefined) completeReplacement(database, folder, { parent, child });
      else unmarkSwitching(database, merge);
    } catch (error) {
      log(
        'warning',
        `the merge of the image ${child.uuid} in ${folder} could not be completed: ${messageOf(error)}`,
      );
    }
  }
}

/**
 * Locks two images for a merge.
 *
 * @param isExempt whether an image may be in use.
 * @returns undefined if the parent or an image that builds on it is in use.
 */
export function lockPair(
  database: CatalogReader,
  folder: string,
  { parent, child }: MergeImages,
  isExempt: (image: Image) => boolean = () => false,
): MergeLock | undefined {
  // A merge also opens all images below its parent, and QEMU lets no other process write to an open image.
  const neighbours = [
    ...listChain(database, parent).slice(1),
    ...listWithDescendants(database, child.uuid),
  ].map(({ uuid }) => uuid);
  const lock = lockMerge(srImage(folder, parent), neighbours);
  if (lock === undefined) return undefined;
  using taken = new DisposableStack();
  taken.use(lock);
  // Check for users only after locking, because a later user sees the lock.
  const hasUser = listWithDescendants(database, parent.uuid).some(
    (image) => isUsed(srImage(folder, image)) && !isExempt(image),
  );
  if (hasUser) return undefined;
  taken.move();
  return lock;
}

/**
 * Moves the volumes and children of the child to the parent, if the file of the parent cannot replace that of the
 * child. The caller holds the merge locks of both images.
 *
 * If the process dies, the next call makes headers and modes match the rows.
 *
 * @param running of a disk that runs above the images. It changes the headers of the images that it has open.
 */
export async function moveToParent(
  database: CatalogWriter,
  folder: string,
  inherit: Inherited,
  { parent, child }: MergeImages,
  running?: DiskMerging,
): Promise<void> {
  assertMerged(database, { parent, child });
  const children = listChildren(database, child.uuid);
  // Freeze the child, because a process may still open it by its old URI.
  inTransaction(database, () => addIntent(database, child));
  markFrozen(imageFile(folder, child), true);
  stopAt('frozen');
  writeVolumeAttribute(imageFile(folder, parent), findVolumeAttribute(database, child.uuid));
  inTransaction(database, () => {
    for (const image of [...children, parent, child]) addIntent(database, image);
    for (const image of children) setParent(database, image.uuid, parent.uuid);
    moveVolumes(database, child.uuid, parent.uuid);
    setVirtualSize(database, parent.uuid, child.virtualSize);
    setPhysicalSize(database, parent.uuid, allocatedSize(imageFile(folder, parent)) ?? parent.physicalSize);
    afterMerge(database, child.uuid, parent.uuid);
    removeImage(database, child.uuid);
  });
  stopAt('rows');
  for (const [index, image] of children.entries()) {
    const pair = { parent: imageFile(folder, parent), child: imageFile(folder, image) };
    if ((await running?.nameParent?.(pair)) !== true)
      await setBacking(image, pair.child, backingOn(parent), inherit);
    stopAt('rebased', index);
    removeIntent(database, image);
  }
  markFrozen(imageFile(folder, parent), !isWritable(database, parent.uuid));
  stopAt('marked');
  removeIntent(database, parent);
  removeImageFile(folder, child);
  stopAt('removed');
  removeIntent(database, child);
}

/** Unlike existsSync, throws if the file cannot be inspected. */
function fileExists(file: string): boolean {
  return lstatSync(file, { throwIfNoEntry: false }) !== undefined;
}
