/** Adds an overlay to a running raw disk of this host. The raw image keeps its uuid, so the volume gets another URI. */
import type { RunningDisk } from '../../datapath/running/index.ts';
import { childFormat } from '../../formats/index.ts';
import { Reverter } from '../../src/call/reverter.ts';
import { inTransaction } from '../catalog/database.ts';
import { toStorageError } from '../catalog/errors.ts';
import { addImage, findImage, type Image, setPhysicalSize } from '../catalog/images.ts';
import { addIntent, markLongRunning, removeIntent } from '../catalog/intents.ts';
import type { CatalogWriter } from '../catalog/locked.ts';
import { findVolumeAttribute } from '../catalog/volume-attribute.ts';
import { moveVolumes } from '../catalog/volumes.ts';
import { allocatedSize } from '../images/allocation.ts';
import { writeVolumeAttribute } from '../images/attributes.ts';
import { makeImage, markFrozen } from '../images/files.ts';
import { imageFile } from '../layout/sr-folder.ts';
import { stopAt } from './fault-points.ts';
import { type RunningTreeChange, removeUnused } from './running-overlay.ts';

/**
 * Freezes the raw image of a running disk. The catalog gets the empty overlay first, and the disk follows. So the volume has all writes
 * after a power cut at any step. If the disk does not follow, recoverLeaf drops the overlay.
 *
 * @throws as `prepare` and `switch` of the disk, and as toStorageError.
 */
export async function addOverlayToRawDisk(
  database: CatalogWriter,
  folder: string,
  disk: RunningDisk,
  raw: Image,
  { call, what, makes, rows }: RunningTreeChange,
): Promise<void> {
  const file = (image: Image): string => imageFile(folder, image);
  const noteOwner = (image: Image): void =>
    writeVolumeAttribute(file(image), findVolumeAttribute(database, image.uuid));
  const overlay: Image = {
    ...raw,
    uuid: crypto.randomUUID(),
    format: childFormat(raw.format),
    parent: raw.uuid,
  };
  const isCommitted = (): boolean => findImage(database, overlay.uuid) !== undefined;
  await using reverter = new Reverter(`${what} in ${folder}`);
  try {
    reverter.add(() => {
      removeUnused(database, folder, [overlay, ...makes]);
      if (isCommitted()) return;
      markFrozen(file(raw), false);
      removeIntent(database, raw);
    });
    inTransaction(database, () => {
      for (const image of [raw, overlay, ...makes]) addIntent(database, image);
      markLongRunning(database, raw);
    });
    stopAt(call, 'intent');
    const made: Image[] = [];
    for (const image of [overlay, ...makes])
      made.push({ ...image, physicalSize: await makeImage(folder, image, raw) });
    stopAt(call, 'made');
    const prepared = await disk.prepare?.(file(overlay));
    if (prepared === undefined) throw new RangeError(`The disk of ${file(raw)} gets no other image.`);
    // The process of the overlay holds its lock, so it must stay while the volume has that image.
    reverter.add(async () => (isCommitted() ? undefined : await prepared.abandon()));
    // The loop device writes on, but the old URI cannot start a second disk.
    markFrozen(file(raw), true);
    stopAt(call, 'frozen');
    inTransaction(database, () => {
      for (const image of made.slice(0, 1)) addImage(database, image);
      moveVolumes(database, raw.uuid, overlay.uuid);
      for (const image of [overlay, raw]) noteOwner(image);
      removeIntent(database, overlay);
    });
    stopAt(call, 'committed');
    await prepared.switch();
    inTransaction(database, () => {
      for (const image of made.slice(1)) addImage(database, image);
      rows();
      setPhysicalSize(database, raw.uuid, allocatedSize(file(raw)) ?? raw.physicalSize);
      for (const image of [raw, ...makes]) {
        noteOwner(image);
        removeIntent(database, image);
      }
    });
    reverter.keep();
    stopAt(call, 'rows');
  } catch (error) {
    throw toStorageError(error, what, folder);
  }
}
