/**
 * Keeps the references of snapshots without data valid while images change; see docs/internals/images.md.
 *
 * Such a snapshot refers to an image and a set of blocks. In all other blocks, the snapshot had the content of the
 * image. Code that changes or removes a frozen image must call the functions below. Otherwise, the snapshot refers to
 * the wrong content. Removing only the row of an image is safe, because the content is then unknown.
 *
 * A merge of `child` into `parent` has these steps, no matter which file stays:
 *
 * 1. Choose the images. If a row of `cbt_metadata` refers to the parent, the child must be frozen. Otherwise, later
 *    writes to the child would look like earlier ones.
 * 2. With the locks of both images, call `const record = await beforeMerge(...)`. Call `record()` in the transaction
 *    that records the intent, before any file changes.
 * 3. Call `afterMerge(...)` in the transaction that gives the content of the child to another image, before a row is
 *    removed.
 */
import { readingLimit } from '../../formats/tools/allocation-map.ts';
import { waitsFor } from '../../src/call/deadline.ts';
import { hasCbtMetadataOn, listCbtMetadataOn, moveCbtMetadata } from '../catalog/cbt-metadata.ts';
import { type Image, isWritable, listChain } from '../catalog/images.ts';
import type { CatalogReader, CatalogWriter } from '../catalog/locked.ts';
import { checkImage } from '../images/chain.ts';
import { imageFile } from '../layout/sr-folder.ts';
import { emptySet, pack, unite, unpack } from './bitmap.ts';
import { addChangedBlocks } from './held-blocks.ts';

/**
 * Prepares the merge of a frozen image with its only child. The content of the child stays.
 *
 * @returns a function that moves the references from the parent to the child. Call it in a transaction before any
 * file changes. The new references are correct even if the merge is cancelled.
 * @throws RangeError if the child must not be merged; PluginError `ImageDamaged`, `ImageMissing`, `ToolMissing`,
 * `ToolTooOld`, `ImageToolFailed`.
 */
export async function beforeMerge(
  database: CatalogWriter,
  folder: string,
  parent: Image,
  child: Image,
): Promise<() => void> {
  if (!hasCbtMetadataOn(database, parent.uuid)) return () => {};
  if (isWritable(database, child.uuid)) {
    throw new RangeError(
      `The image ${child.uuid} is still written, so it cannot be merged into an image by which snapshots are known.`,
    );
  }
  const held = await readHeld(database, folder, child, parent);
  return () => moveAll(database, parent.uuid, child.uuid, held);
}

/**
 * Moves the references from a merged child to the image that now has its content. Call this in the transaction that
 * moves the volumes.
 */
export function afterMerge(database: CatalogWriter, child: string, merged: string): void {
  for (const { key, changed } of listCbtMetadataOn(database, child)) {
    moveCbtMetadata(database, key, merged, changed);
  }
}

/**
 * Reads in which blocks an image may differ from its parent, for {@link moveMetadataToParent}. No process may write to the image.
 *
 * @throws as {@link beforeMerge}.
 */
export async function readOwnBlocks(
  database: CatalogReader,
  folder: string,
  image: Image,
  parent: Image | undefined,
): Promise<Uint8Array | undefined> {
  if (parent === undefined) return undefined;
  return await readHeld(database, folder, image, parent);
}

/**
 * Moves the references from an image to its parent. Call this before the row of the image is removed.
 *
 * @param held the blocks in which the image may differ. Undefined if they are unknown.
 */
export function moveMetadataToParent(
  database: CatalogWriter,
  image: Image,
  held: Uint8Array | undefined,
): void {
  const parent = held === undefined ? undefined : image.parent;
  moveAll(database, image.uuid, parent, held ?? new Uint8Array());
}

async function readHeld(
  database: CatalogReader,
  folder: string,
  image: Image,
  parent: Image,
): Promise<Uint8Array> {
  const file = imageFile(folder, image);
  waitsFor(`the storage of the SR in ${folder} to list the data of the image ${file}`, readingLimit);
  checkImage(folder, image, parent);
  const changed = emptySet(Number(image.virtualSize));
  await addChangedBlocks(changed, folder, [image], listChain(database, parent));
  return changed;
}

function moveAll(database: CatalogWriter, from: string, to: string | undefined, held: Uint8Array): void {
  for (const { key, changed } of listCbtMetadataOn(database, from)) {
    const recorded = changed === undefined ? new Uint8Array() : tryUnpack(changed);
    if (to === undefined || recorded === undefined) moveCbtMetadata(database, key, undefined, undefined);
    else moveCbtMetadata(database, key, to, pack(unite([recorded, held])));
  }
}

/**
 * Returns undefined for a damaged set. The removal of a volume still succeeds then, and a query for changes fails.
 */
function tryUnpack(packed: Uint8Array): Uint8Array | undefined {
  try {
    return unpack(packed);
  } catch {
    return undefined;
  }
}
