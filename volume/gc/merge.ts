/** Merges an image into its parent, also below a running disk of this host; see docs/internals/images.md. */
import { setTimeout as sleep } from 'node:timers/promises';
import {
  type DiskMerging,
  isDamage,
  type MergePair,
  mayRunHere,
  noteDamage,
  type RunningDisk,
  withRunningDisk,
} from '../../datapath/running/index.ts';
import { formatDriver, type Inherited } from '../../formats/index.ts';
import { handOverTime, type MergeLock } from '../../formats/locks/index.ts';
import { syncFile } from '../../src/atomic-file.ts';
import type { AttachedSr } from '../attached/attached.ts';
import { type Image, listChain, listWithDescendants } from '../catalog/images.ts';
import type { CatalogReader, CatalogWriter } from '../catalog/locked.ts';
import { findMergeable, type MergeImages } from '../catalog/mergeable.ts';
import { type Merge, removeMerge } from '../catalog/merges.ts';
import { findWriter, type VolumeRow } from '../catalog/volumes.ts';
import { allocatedSize } from '../images/allocation.ts';
import { checkChain } from '../images/chain.ts';
import { srImage } from '../images/lock.ts';
import { requireSound } from '../images/soundness.ts';
import { volumeUri } from '../images/uri.ts';
import { imageFile } from '../layout/sr-folder.ts';
import { reserveForMerge } from '../space/merge-space.ts';
import { reserveSpace } from '../space/reservations.ts';
import { changeCatalog } from '../store/catalog.ts';
import { stopAt } from '../trees/merge-fault-points.ts';
import { canEndBelowDisk, canReplaceChild, lockPair, moveToParent, replaceChild } from '../trees/switch.ts';
import {
  changeCatalogUnlessAborted,
  type MergeOptions,
  type MergeOutcome,
  markMerging,
  recordMerge,
} from './merge-steps.ts';

/** Milliseconds between checks whether another process needs the images. */
const pollInterval = 50;

type WriteOptions = MergeOptions & { readonly inherit: Inherited };

/** A recorded merge, with the lock of its images. */
interface StartedMerge {
  readonly lock: MergeLock;
  readonly images: MergeImages;
  /** The URI of the running disk that builds on the images. Undefined if none runs. */
  readonly disk: string | undefined;
  /** Copies the child's data into the parent. `lost`: another process needed the disk and stopped the merge. */
  readonly write: () => Promise<'written' | 'lost'>;
}

/**
 * Merges a child into its parent. No other process can use the two images meanwhile, except one running disk of this
 * host that builds on both. Its guest continues.
 *
 * @throws PluginError `MergeFailed`, `DiskUnresponsive`, `ImageDamaged`, `ImageMissing`, `ToolMissing`,
 * `ImageToolFailed`; NumberedError `NoSpace`; the signal's reason; as changeCatalog.
 */
export async function mergeImages(
  sr: AttachedSr,
  merge: Merge,
  options: MergeOptions,
): Promise<MergeOutcome> {
  const gaveWay = new AbortController();
  const signal = AbortSignal.any([options.signal, gaveWay.signal]);
  // Release the locks of the images after the lock of the catalog.
  using opened = new DisposableStack();
  const tryToStart = (): Promise<StartedMerge | MergeOutcome | number> =>
    changeCatalog(sr, ({ database }) => start(database, sr, merge, { ...options, signal }, opened));
  let started = await tryToStart();
  if (typeof started === 'number') {
    await sleep(started + 1, undefined, { signal }).catch(() => signal.throwIfAborted());
    started = await tryToStart();
  }
  if (typeof started === 'number') return 'busy';
  if (typeof started === 'string') return started;
  stopAt('begun');
  const { lock, images } = started;
  const timer = setInterval(() => {
    if (lock.isRequested()) gaveWay.abort();
  }, pollInterval);
  try {
    const outcome = await started.write().finally(() => reserveSpace(sr.path, images.parent, 0));
    if (outcome === 'lost') return 'gave-way';
    stopAt('written');
    const written = started;
    return await changeCatalogUnlessAborted(sr, signal, (database) =>
      complete(database, sr.path, merge, written),
    );
  } catch (error) {
    if (!signal.aborted) throw error;
    await cancel(sr, merge, started, opened);
    options.signal.throwIfAborted();
    return 'gave-way';
  } finally {
    clearInterval(timer);
  }
}

/** A damaged parent would lose more data, and a damaged child would spoil its parent. Also frees the leaks of a merge that was stopped. */
async function prepare(
  folder: string,
  images: MergeImages,
  { inherit, signal }: WriteOptions,
): Promise<void> {
  for (const image of [images.child, images.parent]) {
    const path = imageFile(folder, image);
    const leaks = await requireSound(folder, image, inherit, signal).catch((error: unknown) => {
      if (isDamage(error)) noteDamage({ path, sentence: error.message });
      throw error;
    });
    if (leaks > 0 && image === images.parent)
      await formatDriver(image.format).freeLeaks?.(path, inherit, signal);
  }
}

/** Returns a number of milliseconds if a disk above the images may be migrating for so long. */
async function start(
  database: CatalogWriter,
  sr: AttachedSr,
  merge: Merge,
  options: MergeOptions,
  opened: DisposableStack,
): Promise<StartedMerge | MergeOutcome | number> {
  const images = findMergeable(database, merge);
  if (images === undefined) return 'gone';
  const wait = timeOfMigrations(database, sr.path, merge);
  if (wait > 0) return wait;
  let writer: VolumeRow | undefined;
  const isOurDisk = (image: Image): boolean => {
    // One disk may run, but its own image is never merged.
    if (writer !== undefined || image.uuid === merge.parent || image.uuid === merge.child) return false;
    const found = findWriter(database, image.uuid);
    if (found !== undefined && mayRunHere(volumeUri(sr.path, found))) writer = found;
    return writer !== undefined;
  };
  const lock = lockPair(database, sr.path, images, isOurDisk);
  if (lock === undefined) return 'busy';
  // A disk may have been released between both checks.
  if (timeOfMigrations(database, sr.path, merge) > 0) {
    lock[Symbol.dispose]();
    return 'busy';
  }
  opened.use(lock);
  checkChain(sr.path, listChain(database, images.child));
  if (!(await reserveForMerge(database, sr, images))) return 'no-space';
  const bytes = Number(allocatedSize(imageFile(sr.path, images.child)) ?? 0);
  const onProgress = (progress: number): void => options.onProgress(progress, progress * bytes);
  const writeOptions = { ...options, onProgress, inherit: lock.descriptors };
  if (writer === undefined) {
    await record(database, sr.path, images);
    return { lock, images, disk: undefined, write: () => writeOffline(sr.path, images, writeOptions) };
  }
  if (!canEndBelowDisk(sr.path, images)) return 'busy';
  const disk = volumeUri(sr.path, writer);
  lock.setWriter(writer.image.uuid);
  const write = await withRunningDisk(disk, (running) =>
    startBelowDisk(running, sr.path, images, writeOptions, () => record(database, sr.path, images)),
  );
  return write === undefined || write === 'busy' ? 'busy' : { lock, images, disk, write };
}

/** Milliseconds for which a disk above a merge may still be on its way to another host. */
function timeOfMigrations(database: CatalogReader, folder: string, { child }: Merge): number {
  const times = listWithDescendants(database, child).map((image) => handOverTime(srImage(folder, image)));
  return times.reduce((longest, time) => Math.max(longest, time), 0);
}

async function record(database: CatalogWriter, folder: string, images: MergeImages): Promise<void> {
  markMerging(folder, images.parent);
  await recordMerge(database, folder, images);
  stopAt('recorded');
}

async function startBelowDisk(
  { merging }: RunningDisk,
  folder: string,
  images: MergeImages,
  options: WriteOptions,
  recordStart: () => Promise<void>,
): Promise<StartedMerge['write'] | 'busy'> {
  const pair = toPair(folder, images);
  if (merging === undefined) return 'busy';
  if (merging.isWritten(pair)) return async () => 'written';
  await recordStart();
  const write = await merging.begin(pair, { ...options, prepare: () => prepare(folder, images, options) });
  if (write === 'busy') return write;
  return async () => {
    const outcome = await write();
    syncFile(pair.parent);
    return outcome;
  };
}

async function writeOffline(folder: string, images: MergeImages, options: WriteOptions): Promise<'written'> {
  const { parent, child } = toPair(folder, images);
  await prepare(folder, images, options);
  await formatDriver(images.child.format).mergeIntoParent?.(child, parent, options);
  syncFile(parent);
  return 'written';
}

async function complete(
  database: CatalogWriter,
  folder: string,
  merge: Merge,
  { lock, disk }: StartedMerge,
): Promise<MergeOutcome> {
  const images = findMergeable(database, merge);
  if (images === undefined) {
    if (disk !== undefined) await withRunningDisk(disk, async ({ merging }) => await merging?.giveUp());
    removeMerge(database, merge);
    return 'gone';
  }
  const replace = async (running?: DiskMerging): Promise<void> => {
    if (canReplaceChild(folder, images)) replaceChild(database, folder, images);
    else await moveToParent(database, folder, lock.descriptors, images, running);
  };
  if (disk === undefined) {
    await replace();
    return 'merged';
  }
  const isEnded = await withRunningDisk(disk, async ({ merging }) =>
    merging?.end(toPair(folder, images), () => replace(merging)),
  );
  // If the disk was deactivated meanwhile, a later merge runs without it.
  return isEnded === true ? 'merged' : 'gave-way';
}

/**
 * Stops a merge and leaves the images intact. Data that is already in the parent stays. The child hides it, and the
 * next merge can use it.
 */
async function cancel(
  sr: AttachedSr,
  merge: Merge,
  { disk, lock }: StartedMerge,
  opened: DisposableStack,
): Promise<void> {
  if (disk !== undefined) await withRunningDisk(disk, async ({ merging }) => await merging?.giveUp());
  const isRequested = lock.isRequested();
  // Release the images first, because the process that needs them may hold the lock of the catalog.
  if (isRequested) opened.dispose();
  await changeCatalog(sr, async ({ database }) => {
    const images = findMergeable(database, merge);
    if (images === undefined || isRequested) return;
    const { check, freeLeaks } = formatDriver(images.parent.format);
    const parent = imageFile(sr.path, images.parent);
    const found = await check?.(parent, lock.descriptors, new AbortController().signal);
    // In a corrupt image, a leaked cluster may have data that a repair could save.
    if (found?.corruptions === 0 && found.leaks > 0) await freeLeaks?.(parent, lock.descriptors);
    removeMerge(database, merge);
  });
}

function toPair(folder: string, { parent, child }: MergeImages): MergePair {
  return { parent: imageFile(folder, parent), child: imageFile(folder, child) };
}
