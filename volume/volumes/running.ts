/** Operations on a volume whose disk runs on this host. */
import { type RunningDisk, withRunningDisk } from '../../datapath/running/index.ts';
import { formatDriver } from '../../formats/index.ts';
import { waitsFor } from '../../src/call/deadline.ts';
import { inTransaction } from '../catalog/database.ts';
import { toStorageError } from '../catalog/errors.ts';
import { type Image, setVirtualSize } from '../catalog/images.ts';
import { addIntent, listIntents, markLongRunning, removeIntent } from '../catalog/intents.ts';
import type { CatalogWriter } from '../catalog/locked.ts';
import type { VolumeRow } from '../catalog/volumes.ts';
import { volumeUri } from '../images/uri.ts';
import { imageFile } from '../layout/sr-folder.ts';
import { requireShallow } from '../trees/depth.ts';
import { stopAt } from '../trees/fault-points.ts';
import { addOverlayToRawDisk } from '../trees/raw-overlay.ts';
import { dropUnusedOverlay, recoverLeaf } from '../trees/recover-leaf.ts';
import { addOverlayToRunningDisk } from '../trees/running-overlay.ts';

/** A new volume with the content of a running disk. */
export interface RunningCopy {
  readonly call: 'live-snapshot' | 'live-clone';
  readonly what: string;
  /** Returns the row of the new volume. `frozen` is the image with the former content of the disk. */
  readonly volume: (frozen: Image) => VolumeRow;
  /** Adds the row. */
  readonly add: (volume: VolumeRow) => void;
}

/**
 * Creates a volume with the present content of a running disk. The disk keeps running.
 *
 * @returns the key of the new volume. Undefined if the disk does not run on this host.
 * @throws as requireShallow and addOverlayToRunningDisk.
 */
export async function copyRunning(
  database: CatalogWriter,
  folder: string,
  row: VolumeRow,
  { call, what, volume, add }: RunningCopy,
): Promise<string | undefined> {
  if (!row.readWrite) return undefined;
  return await withRunningDisk(volumeUri(folder, row), async (disk) => {
    if (disk.prepare === undefined) return undefined;
    const leaf = await recoverLeaf(database, folder, disk, row.image);
    requireShallow(database, leaf, row, true);
    const { staysOpen } = formatDriver(leaf.format);
    const frozen = staysOpen ? leaf : { ...leaf, uuid: crypto.randomUUID() };
    const copy = volume(frozen);
    const change = {
      call,
      what,
      makes: copy.image.uuid === frozen.uuid ? [] : [copy.image],
      rows: () => add(copy),
    };
    if (staysOpen) await addOverlayToRawDisk(database, folder, disk, leaf, change);
    else await addOverlayToRunningDisk(database, folder, disk, { leaf, frozen }, change);
    return copy.key;
  });
}

/**
 * Creates a volume with the content of a disk that is only being read, on any host. The readers keep their open file
 * and their URI.
 *
 * @returns the new volume's key.
 * @throws as requireShallow and addOverlayToRunningDisk.
 */
export async function copyWhileRead(
  database: CatalogWriter,
  folder: string,
  row: VolumeRow,
  { call, what, volume, add }: RunningCopy,
): Promise<string> {
  const { image: leaf } = row;
  requireShallow(database, leaf, row, true);
  const frozen = { ...leaf, uuid: crypto.randomUUID() };
  const copy = volume(frozen);
  const makes = copy.image.uuid === frozen.uuid ? [] : [copy.image];
  const rows = (): void => add(copy);
  await addOverlayToRunningDisk(database, folder, readDisk, { leaf, frozen }, { call, what, makes, rows });
  return copy.key;
}

/** A disk without writes. It need not switch to the overlay. */
const readDisk: RunningDisk = {
  prepare: async () => ({ switch: async () => {}, abandon: async () => {} }),
};

/**
 * Grows the running disk of a volume. A dead call leaves an intent. A repeated call completes the change. Otherwise,
 * recovery takes the size from the image once the disk has stopped.
 *
 * @param size the new one, in bytes.
 * @returns whether this host runs the disk.
 * @throws as withRunningDisk and toStorageError.
 */
export async function growRunning(
  database: CatalogWriter,
  folder: string,
  row: VolumeRow,
  size: bigint,
): Promise<boolean> {
  const hasGrown = await withRunningDisk(volumeUri(folder, row), async (disk) => {
    if (disk.grow === undefined) return false;
    const image = await dropUnusedOverlay(database, folder, disk, row.image);
    const file = imageFile(folder, image);
    const driver = formatDriver(image.format);
    // Keep the intent of an earlier call.
    const hadIntent = listIntents(database).some(({ uuid }) => uuid === image.uuid);
    inTransaction(database, () => {
      addIntent(database, image);
      markLongRunning(database, image);
    });
    stopAt('live-resize', 'intent');
    try {
      waitsFor(`the storage of the SR in ${folder} to grow the image ${file}`);
      await disk.grow(size, () => driver.grow(file, size, []));
    } catch (error) {
      if (!hadIntent && hasSize(image, file)) removeIntent(database, image);
      throw toStorageError(error, `a volume of ${size} bytes`, folder);
    }
    stopAt('live-resize', 'grown');
    inTransaction(database, () => {
      setVirtualSize(database, image.uuid, driver.readHeader(file).size);
      if (!hadIntent) removeIntent(database, image);
    });
    return true;
  });
  return hasGrown === true;
}

/** Whether an image's file has the size of its row. */
export function hasSize({ format, virtualSize }: Image, file: string): boolean {
  try {
    return formatDriver(format).readHeader(file).size === virtualSize;
  } catch {
    return false;
  }
}
