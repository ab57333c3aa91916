import { chmodSync, existsSync } from 'node:fs';
import { formatDriver } from '../../formats/index.ts';
import { waitsFor } from '../../src/call/deadline.ts';
import { Reverter } from '../../src/call/reverter.ts';
import { log } from '../../src/posix/log.ts';
import { messageOf } from '../../src/text/error-message.ts';
import { hasCbtMetadataOn } from '../catalog/cbt-metadata.ts';
import { inTransaction } from '../catalog/database.ts';
import { isFull, toStorageError } from '../catalog/errors.ts';
import {
  addImage,
  findImage,
  type Image,
  isNeeded,
  isWritable,
  listChain,
  removeImage,
  setParent,
  setPhysicalSize,
} from '../catalog/images.ts';
import { addIntent, listIntents, markLongRunning, removeIntent } from '../catalog/intents.ts';
import type { CatalogWriter } from '../catalog/locked.ts';
import { findVolumeAttribute } from '../catalog/volume-attribute.ts';
import { allocatedSize } from '../images/allocation.ts';
import { writeVolumeAttribute } from '../images/attributes.ts';
import { checkImage } from '../images/chain.ts';
import { freeingLimit, makeImage, markFrozen, removeImageFile } from '../images/files.ts';
import type { ImageLocks } from '../images/lock.ts';
import { imageFile } from '../layout/sr-folder.ts';
import { backingOn, setBacking } from './backing.ts';
import { type ImageCall, stopAt } from './fault-points.ts';
import { assertPlaced } from './invariants.ts';

/** A change of images and of the volumes that use them. */
export interface TreeChange {
  readonly call: ImageCall;
  /** Names the change in error messages, such as `a snapshot`. */
  readonly what: string;
  /** New images. Their parents are in the catalog. */
  readonly makes: readonly Image[];
  /** Images that become parents, and so are never written again. The caller holds their locks. */
  readonly freezes: readonly Image[];
  /**
   * Images that the change may make unneeded. Unneeded images are removed, and so are their unneeded ancestors. A
   * snapshot without data that refers to a removed image then refers to its parent.
   */
  readonly drops: readonly Image[];
  /** Images that get another parent. Their data stays as it is. The caller holds their locks. */
  readonly rebases?: readonly { readonly image: Image; readonly parent: Image }[];
  /** Frozen images that volumes use after the change. */
  readonly adopts?: readonly Image[];
  /** Changes the volumes' rows. */
  readonly rows: () => void;
  /** Restores the rows if the first dropped image cannot be removed. Without this function, the change stays. */
  readonly restoreRows?: () => void;
}

/**
 * Changes a tree of images; see docs/internals/sr-format.md. A failed change is undone. If the process dies, the next
 * call completes or undoes the change.
 *
 * @param locks the locks of `freezes` and of the first image in `drops`. This function adds the locks of removed
 * images. Release them after the lock of the catalog, because that frees the blocks and may take long.
 */
export async function changeTree(
  database: CatalogWriter,
  folder: string,
  locks: ImageLocks,
  change: TreeChange,
): Promise<void> {
  let dropped: readonly Image[];
  try {
    dropped = await prepareAndCommit(database, folder, locks, change);
  } catch (error) {
    throw toStorageError(error, change.what, folder);
  }
  stopAt(change.call, 'rows');
  updateKeptAttributes(database, folder, change);
  for (const { image, parent } of change.rebases ?? []) {
    await setBacking(image, imageFile(folder, image), backingOn(parent), locks.inherit(image));
    stopAt(change.call, 'rebased');
    markFrozen(imageFile(folder, image), !isWritable(database, image.uuid));
    removeIntent(database, image);
  }
  for (const [index, image] of dropped.entries()) {
    const file = imageFile(folder, image);
    try {
      if (!(await locks.acquire(image))) {
        // A process still reads the image. A later call removes it.
        markLongRunning(database, image);
        continue;
      }
      waitsFor(`the storage of the SR in ${folder} to free the image ${file}`, freeingLimit);
      removeImageFile(folder, image);
    } catch (error) {
      const restore = index === 0 && existsSync(file) ? change.restoreRows : undefined;
      if (restore !== undefined) {
        restoreDropped(database, dropped, restore);
        markFrozen(file, !isWritable(database, image.uuid));
        throw toStorageError(error, change.what, folder);
      }
      warn(`the image ${file} is not removed yet`, error);
      continue;
    }
    stopAt(change.call, 'removed', index);
    removeIntent(database, image);
  }
  // An image with an intent may be a destroyed one that a process still reads, together with its removed ancestors.
  if (dropped.length > 0 && listIntents(database).length === 0) locks.discardData(dropped);
}

async function prepareAndCommit(
  database: CatalogWriter,
  folder: string,
  locks: ImageLocks,
  change: TreeChange,
): Promise<readonly Image[]> {
  const { call, makes } = change;
  const rebased = (change.rebases ?? []).map(({ image }) => image);
  // Freeze these images, too. Otherwise, a process could open one with its old parent and write on the wrong data.
  const freezes = [...change.freezes, ...rebased];
  const touched = [...makes, ...freezes];
  if (touched.length > 0) {
    inTransaction(database, () => {
      for (const image of touched) addIntent(database, image);
    });
    stopAt(call, 'intent');
  }
  await using reverter = new Reverter(`${change.what} in ${folder}`);
  reverter.add(() => undo(database, folder, change));
  const made: Image[] = [];
  for (const [index, image] of makes.entries()) {
    waitsFor(`the storage of the SR in ${folder} to make the image ${imageFile(folder, image)}`);
    made.push({ ...image, physicalSize: await makeChild(database, folder, image) });
    stopAt(call, 'made', index);
  }
  for (const image of freezes) {
    const file = imageFile(folder, image);
    await formatDriver(image.format).recover?.(file, locks.inherit(image));
    markFrozen(file, true);
  }
  if (freezes.length > 0) stopAt(call, 'frozen');
  const moves = await prepareMetadataMoves(database, folder, change);
  // Prevent writes by old URIs, in case this process dies before it removes the images.
  for (const image of change.drops) freezeUnneeded(database, folder, image);
  const dropped = commit(database, moves, (beforeRemoval) => {
    for (const image of made) addImage(database, image);
    for (const image of freezes) {
      setPhysicalSize(database, image.uuid, allocatedSize(imageFile(folder, image)) ?? image.physicalSize);
    }
    change.rows();
    for (const { image, parent } of change.rebases ?? []) setParent(database, image.uuid, parent.uuid);
    for (const { uuid } of [...makes, ...rebased]) assertPlaced(database, uuid);
    for (const image of [...touched, ...(change.adopts ?? [])]) {
      writeVolumeAttribute(imageFile(folder, image), findVolumeAttribute(database, image.uuid));
    }
    for (const image of touched) removeIntent(database, image);
    // The files name their old parents until setBacking, so the images need intents.
    for (const { image } of change.rebases ?? []) addIntent(database, image);
    return dropAll(database, change, beforeRemoval);
  });
  reverter.keep();
  return dropped;
}

/**
 * Updates the volume attribute of dropped images that are still needed. Failures are only logged, because only a
 * repair reads the attribute.
 */
function updateKeptAttributes(database: CatalogWriter, folder: string, { drops }: TreeChange): void {
  for (const image of drops) {
    const file = imageFile(folder, image);
    if (findImage(database, image.uuid) === undefined || !existsSync(file)) continue;
    try {
      writeVolumeAttribute(file, findVolumeAttribute(database, image.uuid));
    } catch (error) {
      warn(`the image ${file} still has its old volume attribute`, error);
    }
  }
}

/** Makes the image of a removed volume read-only. */
function freezeUnneeded(database: CatalogWriter, folder: string, image: Image): void {
  const file = imageFile(folder, image);
  if (isWritable(database, image.uuid) && existsSync(file)) chmodSync(file, 0o400);
}

/**
 * Runs the change in one transaction. If the catalog has no space for the changed blocks of snapshots without data,
 * their changes become unknown.
 */
function commit<T>(
  database: CatalogWriter,
  moves: MetadataMoves,
  change: (beforeRemoval: BeforeRemoval) => T,
): T {
  try {
    return inTransaction(database, () => change(moves.keep));
  } catch (error) {
    const { forget } = moves;
    if (forget === undefined || !isFull(error)) throw error;
    return inTransaction(database, () => change(forget));
  }
}

async function makeChild(database: CatalogWriter, folder: string, image: Image): Promise<bigint> {
  const parent = image.parent === undefined ? undefined : findImage(database, image.parent);
  if (parent !== undefined) {
    const grandparent = parent.parent === undefined ? undefined : findImage(database, parent.parent);
    checkImage(folder, parent, grandparent);
  }
  return await makeImage(folder, image, parent);
}

function dropAll(
  database: CatalogWriter,
  { drops }: TreeChange,
  beforeRemoval: BeforeRemoval,
): readonly Image[] {
  return drops.flatMap((image) => dropUnneeded(database, image.uuid, beforeRemoval));
}

/** Removes the row of an unneeded image, and the rows of ancestors that become unneeded. */
function dropUnneeded(database: CatalogWriter, uuid: string, beforeRemoval: BeforeRemoval): readonly Image[] {
  const image = isNeeded(database, uuid) ? undefined : findImage(database, uuid);
  if (image === undefined) return [];
  beforeRemoval(image);
  removeImage(database, uuid);
  addIntent(database, image);
  return [image, ...(image.parent === undefined ? [] : dropUnneeded(database, image.parent, beforeRemoval))];
}

/** Called with an image before its row is removed. */
type BeforeRemoval = (image: Image) => void;

interface MetadataMoves {
  /** Makes snapshots without data refer to the parent of the removed image. */
  readonly keep: BeforeRemoval;
  /**
   * Removes their references instead, which takes no space. Undefined for data_destroy, because that call needs the
   * references.
   */
  readonly forget?: BeforeRemoval;
}

/** Prepares the references of snapshots without data to images that the change removes. */
async function prepareMetadataMoves(
  database: CatalogWriter,
  folder: string,
  change: TreeChange,
): Promise<MetadataMoves> {
  const isKnown = ({ uuid }: Image): boolean => hasCbtMetadataOn(database, uuid);
  const candidates = change.drops.flatMap((image) => listChain(database, image));
  if (change.call !== 'data_destroy' && !candidates.some(isKnown)) return { keep: () => {} };
  const { moveMetadataToParent, readOwnBlocks } = await import('../cbt/index.ts');
  const removed: Image[] = [];
  dryRun(database, change, (image) => {
    if (!isKnown(image)) return;
    removed.push(image);
    moveMetadataToParent(database, image, new Uint8Array());
  });
  const held = new Map<string, Uint8Array>();
  for (const image of removed) {
    const file = imageFile(folder, image);
    try {
      const parent = image.parent === undefined ? undefined : findImage(database, image.parent);
      const blocks = await readOwnBlocks(database, folder, image, parent);
      if (blocks !== undefined) held.set(image.uuid, blocks);
    } catch (error) {
      if (change.call === 'data_destroy') throw error;
      warn(`without the image ${file}, the changes since snapshots without data are unknown`, error);
    }
  }
  const keep: BeforeRemoval = (image) => moveMetadataToParent(database, image, held.get(image.uuid));
  return change.call === 'data_destroy'
    ? { keep }
    : { keep, forget: (image) => moveMetadataToParent(database, image, undefined) };
}

/** Calls `beforeRemoval` for each image that the change would remove, and changes nothing. */
function dryRun(database: CatalogWriter, change: TreeChange, beforeRemoval: BeforeRemoval): void {
  database.exec('BEGIN');
  try {
    for (const image of change.makes) addImage(database, image);
    change.rows();
    for (const { image, parent } of change.rebases ?? []) setParent(database, image.uuid, parent.uuid);
    dropAll(database, change, beforeRemoval);
  } finally {
    database.exec('ROLLBACK');
  }
}

function restoreDropped(database: CatalogWriter, dropped: readonly Image[], restoreRows: () => void): void {
  inTransaction(database, () => {
    for (const image of dropped.toReversed()) {
      addImage(database, image);
      removeIntent(database, image);
    }
    restoreRows();
  });
}

/** Undoes the steps before the transaction, unless the failed transaction was committed after all. */
function undo(
  database: CatalogWriter,
  folder: string,
  { makes, freezes, drops, rebases = [] }: TreeChange,
): void {
  const frozen = [...freezes, ...rebases.map(({ image }) => image)];
  const kept = drops.filter((image) => existsSync(imageFile(folder, image)));
  const isDone =
    makes.some(({ uuid }) => findImage(database, uuid) !== undefined) ||
    rebases.some(({ image, parent }) => findImage(database, image.uuid)?.parent === parent.uuid);
  if (isDone) return;
  for (const image of makes) removeImageFile(folder, image);
  for (const image of [...frozen, ...kept]) {
    markFrozen(imageFile(folder, image), !isWritable(database, image.uuid));
  }
  inTransaction(database, () => {
    for (const image of [...makes, ...frozen]) removeIntent(database, image);
  });
}

function warn(what: string, error: unknown): void {
  log('warning', `${what}: ${messageOf(error)}`);
}
