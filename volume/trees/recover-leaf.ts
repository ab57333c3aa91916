/** Cleans up at a running disk after calls and garbage collection that died. */
import type { RunningDisk } from '../../datapath/running/index.ts';
import { formatDriver } from '../../formats/index.ts';
import { hasOrphanedMerge, removeStaleMerges } from '../../formats/locks/index.ts';
import { faultPoint } from '../../src/fault-point.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { inTransaction } from '../catalog/database.ts';
import { findImage, type Image, listChain, setVirtualSize } from '../catalog/images.ts';
import { listIntents, removeIntent } from '../catalog/intents.ts';
import type { CatalogReader, CatalogWriter } from '../catalog/locked.ts';
import { markFrozen } from '../images/files.ts';
import { srImage } from '../images/lock.ts';
import { imageFile, imageName } from '../layout/sr-folder.ts';
import { moveToParent } from './switch.ts';

/**
 * Makes a running disk, its files and its rows agree.
 *
 * @param named the image of the disk's volume.
 * @returns the volume's image afterwards, with its present size.
 */
export async function recoverLeaf(
  database: CatalogWriter,
  folder: string,
  disk: RunningDisk,
  named: Image,
): Promise<Image> {
  const leaf = await dropUnusedOverlay(database, folder, disk, named);
  await disk.recover?.();
  const image = srImage(folder, leaf);
  if (hasOrphanedMerge(image)) {
    // The owner of the merge is dead, so the merge would not stop when another host needs its images.
    await disk.merging?.giveUp();
    removeStaleMerges(image);
  }
  await completeRebase(database, folder, disk, leaf);
  await completeFreeze(database, folder, leaf);
  return hasIntent(database, leaf) ? completeChange(database, folder, leaf) : leaf;
}

/**
 * Does the part of {@link recoverLeaf} that changes neither rows nor files. The catalog must have no intents.
 *
 * @returns false if {@link recoverLeaf} is needed.
 */
export async function recoverCleanLeaf(
  database: CatalogReader,
  folder: string,
  disk: RunningDisk,
  leaf: Image,
): Promise<boolean> {
  if (findWrittenParent(database, folder, disk, leaf) !== undefined) return false;
  await disk.recover?.();
  return !hasOrphanedMerge(srImage(folder, leaf));
}

/**
 * Gives a volume its raw image back if the kernel writes to that, below an empty overlay. That is the state between the two steps of a
 * snapshot, and of a return to the kernel.
 *
 * @returns the volume's image afterwards.
 */
export async function dropUnusedOverlay(
  database: CatalogWriter,
  folder: string,
  disk: RunningDisk,
  leaf: Image,
): Promise<Image> {
  const parent = findWrittenParent(database, folder, disk, leaf);
  if (parent === undefined) return leaf;
  const file = imageFile(folder, leaf);
  if (!formatDriver(leaf.format).isEmpty(file)) {
    throw new PluginError(
      'ImageDamaged',
      `The image ${file} has data, although its running disk writes to ${disk.path}. Shut down the VM, and check its disk.`,
    );
  }
  await moveToParent(database, folder, [], { parent, child: leaf });
  faultPoint('return.rows');
  return findImage(database, parent.uuid) ?? parent;
}

function findWrittenParent(
  database: CatalogReader,
  folder: string,
  { path }: RunningDisk,
  leaf: Image,
): Image | undefined {
  const parent = leaf.parent === undefined ? undefined : findImage(database, leaf.parent);
  return parent !== undefined && path === imageFile(folder, parent) ? parent : undefined;
}

/** A merge into a raw image can die before its last step. Then the image above still names the merged one as its parent. */
async function completeRebase(
  database: CatalogWriter,
  folder: string,
  { merging }: RunningDisk,
  leaf: Image,
): Promise<void> {
  const [root, above] = listChain(database, leaf).toReversed();
  if (
    root === undefined ||
    above === undefined ||
    root.format === above.format ||
    !hasIntent(database, above)
  )
    return;
  const isNamed = await merging?.nameParent?.({
    parent: imageFile(folder, root),
    child: imageFile(folder, above),
  });
  // The intent of the leaf and that of its parent can have other causes, too.
  if (isNamed === true && ![leaf.uuid, leaf.parent].includes(above.uuid)) removeIntent(database, above);
}

/** Completes a freeze after its call died. The disk already writes to its new image. */
async function completeFreeze(database: CatalogWriter, folder: string, leaf: Image): Promise<void> {
  const frozen = leaf.parent === undefined ? undefined : findImage(database, leaf.parent);
  if (frozen === undefined || !hasIntent(database, frozen)) return;
  await formatDriver(frozen.format).recover?.(imageFile(folder, frozen), []);
  markFrozen(imageFile(folder, frozen), true);
  if (namesItsParent(database, folder, frozen)) removeIntent(database, frozen);
}

/** The intent would keep merges away from the disk for as long as it runs. */
function completeChange(database: CatalogWriter, folder: string, leaf: Image): Image {
  const [file, driver] = [imageFile(folder, leaf), formatDriver(leaf.format)];
  const { size } = driver.readHeader(file);
  // An overlay with the old size would shrink the disk and cut off data of the guest.
  const grown = size > leaf.virtualSize ? { ...leaf, virtualSize: size } : leaf;
  const isComplete = driver.recover === undefined && namesItsParent(database, folder, leaf);
  if (isComplete) markFrozen(file, false);
  inTransaction(database, () => {
    setVirtualSize(database, leaf.uuid, grown.virtualSize);
    if (isComplete) removeIntent(database, leaf);
  });
  return grown;
}

function namesItsParent(database: CatalogReader, folder: string, image: Image): boolean {
  const parent = image.parent === undefined ? undefined : findImage(database, image.parent);
  return (
    formatDriver(image.format).readHeader(imageFile(folder, image)).backing?.name ===
    (parent && imageName(parent))
  );
}

function hasIntent(database: CatalogReader, image: Image): boolean {
  return listIntents(database).some(({ uuid }) => uuid === image.uuid);
}
