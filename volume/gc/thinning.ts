/** Shrinks images that store zeros, as the merges of 4b1717b and earlier versions have left them. */
import { pauseThresholds } from '../../datapath/running/index.ts';
import { formatDriver } from '../../formats/index.ts';
import {
  type BackgroundRead,
  handOverTime,
  listMerges,
  readInBackground,
} from '../../formats/locks/index.ts';
import { isPreallocated } from '../../formats/raw/preallocation.ts';
import { SparseFile } from '../../formats/tools/holes.ts';
import { log } from '../../src/posix/log.ts';
import type { AttachedSr } from '../attached/attached.ts';
import { findImage, type Image, listChain, setPhysicalSize } from '../catalog/images.ts';
import { listIntents } from '../catalog/intents.ts';
import type { CatalogReader } from '../catalog/locked.ts';
import { findWriter } from '../catalog/volumes.ts';
import { isKnownThin, noteThin } from '../images/attributes.ts';
import { srImage } from '../images/lock.ts';
import { imageFile } from '../layout/sr-folder.ts';
import { readSrSpace } from '../space/merge-space.ts';
import { changeCatalog, readCatalog } from '../store/catalog.ts';
import { depthLimit } from '../trees/depth.ts';
import { addEmptyOverlay } from './freeze-leaf.ts';
import type { MergeOptions } from './merge-steps.ts';
import { sizeOf } from './work.ts';

/** An image is read whole if that frees this part of it, and this number of bytes. */
const [part, minimum] = [1 / 8, 8 << 20];
/** Milliseconds between checks whether another process needs the image. */
const pollInterval = 50;

/** Whether an image stores many zeros. It may be in use. Only the first host that asks reads the image. */
export async function isThick(folder: string, image: Image, signal: AbortSignal): Promise<boolean> {
  const [path, driver, size] = [imageFile(folder, image), formatDriver(image.format), sizeOf(folder, image)];
  if (driver.eachStored === undefined || size <= minimum || isKnownThin(path) || isPreallocated(path))
    return false;
  using file = await SparseFile.open(path, driver, signal);
  if ((await file.estimateWaste()) > Math.max(minimum, size * part)) return true;
  noteThin(path);
  return false;
}

/** Freezes the image of a disk that runs on this host, so that it can be shrunk. Answers whether it has. */
export async function freezeThickLeaf(sr: AttachedSr, leaf: Image): Promise<boolean> {
  const { free, total, isFull } = await readSrSpace(sr);
  if (!isFull && free < pauseThresholds(total).high) return false;
  return await changeCatalog(sr, async ({ database }) => {
    const image = findImage(database, leaf.uuid);
    if (image === undefined || listChain(database, image).length >= depthLimit) return false;
    return (await addEmptyOverlay(database, sr.path, leaf.uuid)) === 'frozen';
  });
}

/**
 * Gives the space of an image's zeros back. Running disks may build on the image.
 *
 * @returns false if a process writes to the image, or wants to.
 */
export async function shrink(sr: AttachedSr, image: Image, options: MergeOptions): Promise<boolean> {
  const path = imageFile(sr.path, image);
  const gaveWay = new AbortController();
  {
    using read = await readCatalog(sr, ({ database }) => lockUnwritten(database, sr.path, image));
    if (read === undefined) return false;
    const timer = setInterval(() => {
      if (read.isRequested()) gaveWay.abort();
    }, pollInterval);
    const signal = AbortSignal.any([options.signal, gaveWay.signal]);
    try {
      using file = await SparseFile.open(path, formatDriver(image.format), signal);
      await file.dig({ ...options, signal, inherit: read.descriptors });
      noteThin(path);
    } catch (error) {
      if (!gaveWay.signal.aborted) throw error;
      return false;
    } finally {
      clearInterval(timer);
    }
  }
  log('info', `the image ${path} has given the space of its zeros back`);
  await changeCatalog(sr, ({ database }) =>
    setPhysicalSize(database, image.uuid, BigInt(sizeOf(sr.path, image))),
  );
  return true;
}

/** Later writers and merges see this lock, and this process sees the earlier ones. */
function lockUnwritten(database: CatalogReader, folder: string, image: Image): BackgroundRead | undefined {
  const place = srImage(folder, image);
  // A disk may still write to an image that a snapshot is freezing. The writers of a sharable disk share their lock.
  const isChanging = listIntents(database).some(({ uuid }) => uuid === image.uuid);
  const isOpen = isChanging || findWriter(database, image.uuid)?.sharable === true || handOverTime(place) > 0;
  if (isOpen || findImage(database, image.uuid) === undefined) return undefined;
  const read = readInBackground(place);
  if (read === undefined) return undefined;
  using taken = new DisposableStack();
  taken.use(read);
  const merges = listMerges(place);
  if (listChain(database, image).some(({ uuid }) => merges.includes(uuid))) return undefined;
  taken.move();
  return read;
}
