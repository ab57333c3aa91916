/**
 * Adds an overlay to a running disk of this host; see docs/internals/sr-format.md.
 *
 * The leaf keeps its uuid, because the disk is attached by a URI with this uuid. The previous content gets a new
 * uuid.
 */

import { linkSync } from 'node:fs';
import type { RunningDisk } from '../../datapath/running/index.ts';
import { makeDiskFile } from '../../formats/locks/index.ts';
import { syncFile } from '../../src/atomic-file.ts';
import { Reverter } from '../../src/call/reverter.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { inTransaction } from '../catalog/database.ts';
import { toStorageError } from '../catalog/errors.ts';
import {
  addImage,
  findImage,
  type Image,
  removeImage,
  setParent,
  setPhysicalSize,
} from '../catalog/images.ts';
import { addIntent, markLongRunning, removeIntent } from '../catalog/intents.ts';
import type { CatalogWriter } from '../catalog/locked.ts';
import { moveMerge } from '../catalog/merges.ts';
import { addReplacement } from '../catalog/replacements.ts';
import { findVolumeAttribute } from '../catalog/volume-attribute.ts';
import { allocatedSize } from '../images/allocation.ts';
import { writeVolumeAttribute } from '../images/attributes.ts';
import { makeImage, removeImageFile } from '../images/files.ts';
import { srImage } from '../images/lock.ts';
import { imageFile } from '../layout/sr-folder.ts';
import { type ImageCall, stopAt } from './fault-points.ts';
import { replaceFiles } from './replace.ts';

/** A change of images and of the volumes that use them. */
export interface RunningTreeChange {
  readonly call: ImageCall;
  /** Names the change in error messages, such as `a snapshot`. */
  readonly what: string;
  /** New images whose parent is the frozen image. */
  readonly makes: readonly Image[];
  /** Adds the volumes' rows. */
  readonly rows: () => void;
}

/** The images of a running disk that gets an overlay. The file of `overlay` becomes the file of `leaf`. */
interface FrozenImages {
  readonly leaf: Image;
  readonly frozen: Image;
  readonly overlay: Image;
}

/**
 * Freezes the content of a running disk's leaf as a new image. From then on, the disk writes to an empty overlay.
 *
 * A failed call undoes its changes, except if the disk already writes to the overlay or does not answer in time. Then
 * the frozen content stays as an image without a volume.
 *
 * No volume uses the frozen image before the disk writes to the overlay. If this process dies earlier, the next call
 * on the disk or garbage collection cleans up.
 *
 * @param frozen the new image for the present content of the leaf.
 * @throws as `prepare` and `switch` of the disk, and as toStorageError.
 */
export async function addOverlayToRunningDisk(
  database: CatalogWriter,
  folder: string,
  disk: RunningDisk,
  { leaf, frozen }: { readonly leaf: Image; readonly frozen: Image },
  { call, what, makes, rows }: RunningTreeChange,
): Promise<void> {
  const file = (image: Image): string => imageFile(folder, image);
  const overlay: Image = { ...leaf, uuid: crypto.randomUUID(), parent: frozen.uuid, physicalSize: 0n };
  const added = [frozen, overlay, ...makes];
  await using reverter = new Reverter(`${what} in ${folder}`);
  try {
    reverter.add(() => removeUnused(database, folder, added));
    inTransaction(database, () => {
      for (const image of added) addIntent(database, image);
    });
    stopAt(call, 'intent');
    makeDiskFile(srImage(folder, frozen));
    linkSync(file(leaf), file(frozen));
    const made: Image[] = [];
    for (const image of [overlay, ...makes]) {
      made.push({ ...image, physicalSize: await makeImage(folder, image, frozen) });
    }
    stopAt(call, 'made');
    const prepared = await disk.prepare?.(file(overlay), call === 'live-freeze');
    if (prepared === undefined) throw new RangeError(`The disk of ${file(leaf)} gets no other image.`);
    reverter.add(() => prepared.abandon());
    reverter.add(() => undoRename(database, folder, { leaf, frozen, overlay }));
    renameOverlay(database, folder, call, { leaf, frozen, overlay });
    stopAt(call, 'renamed');
    await prepared.switch().catch((error: unknown) => {
      // The disk may still switch later. The next call checks to which image the disk writes.
      if (error instanceof PluginError && error.name === 'DiskUnresponsive') reverter.keep();
      throw error;
    });
    // The disk writes to the overlay now, so the frozen image stays.
    reverter.keep();
    reverter.add(() => removeUnused(database, folder, makes));
    // A backup relies on what it reads from a snapshot. So the content must survive a power failure.
    syncFile(file(frozen));
    inTransaction(database, () => {
      for (const image of made.slice(1)) addImage(database, image);
      rows();
      for (const image of [frozen, ...makes]) {
        writeVolumeAttribute(file(image), findVolumeAttribute(database, image.uuid));
        removeIntent(database, image);
      }
    });
    reverter.keep();
    stopAt(call, 'rows');
  } catch (error) {
    throw toStorageError(error, what, folder);
  }
}

/** Gives the leaf's name to the file of the overlay. The previous content becomes an image of its own. */
function renameOverlay(
  database: CatalogWriter,
  folder: string,
  call: ImageCall,
  { leaf, frozen, overlay }: FrozenImages,
): void {
  const held = allocatedSize(imageFile(folder, frozen)) ?? leaf.physicalSize;
  inTransaction(database, () => {
    addImage(database, { ...frozen, physicalSize: held });
    // Recovery waits until the disk writes to the overlay. Readers of the catalog need not wait for that.
    markLongRunning(database, frozen);
    setParent(database, leaf.uuid, frozen.uuid);
    setPhysicalSize(database, leaf.uuid, allocatedSize(imageFile(folder, overlay)) ?? 0n);
    moveMerge(database, leaf.uuid, frozen.uuid);
    writeVolumeAttribute(imageFile(folder, frozen), 'none');
    writeVolumeAttribute(imageFile(folder, overlay), findVolumeAttribute(database, leaf.uuid));
    removeIntent(database, overlay);
    addReplacement(database, leaf, overlay);
  });
  stopAt(call, 'committed');
  replaceFiles(database, folder);
}

/** Undoes renameOverlay as far as it got. The next call undoes the rest. */
function undoRename(database: CatalogWriter, folder: string, { leaf, frozen, overlay }: FrozenImages): void {
  if (findImage(database, frozen.uuid) === undefined) return;
  inTransaction(database, () => {
    addIntent(database, overlay);
    moveMerge(database, frozen.uuid, leaf.uuid);
    setParent(database, leaf.uuid, leaf.parent);
    setPhysicalSize(database, leaf.uuid, leaf.physicalSize);
    removeImage(database, frozen.uuid);
    removeIntent(database, frozen);
    addReplacement(database, leaf, frozen);
  });
  replaceFiles(database, folder);
  writeVolumeAttribute(imageFile(folder, leaf), findVolumeAttribute(database, leaf.uuid));
}

/** Removes the new images that have no row. A failed transaction may have been committed. */
export function removeUnused(database: CatalogWriter, folder: string, images: readonly Image[]): void {
  const unused = images.filter(({ uuid }) => findImage(database, uuid) === undefined);
  for (const image of unused) removeImageFile(folder, image);
  inTransaction(database, () => {
    for (const image of unused) removeIntent(database, image);
  });
}
