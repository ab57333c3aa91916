/** Merges an image into its parent, also below a running disk of this host; see docs/internals/images.md. */
import { setTimeout as sleep } from 'node:timers/promises';
import {
  type MergePair,
  mayRunHere,
  type RunningDisk,
  withRunningDisk,
} from '../../datapath/running/index.ts';
import { formatDriver } from '../../formats/index.ts';
import { handOverTime, type MergeLock } from '../../formats/locks/index.ts';
import { syncFile } from '../../src/atomic-file.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import type { AttachedSr } from '../attached/attached.ts';
import { type Image, listChain, listWithDescendants } from '../catalog/images.ts';
import type { CatalogReader, CatalogWriter } from '../catalog/locked.ts';
import { findMergeable, type MergeImages } from '../catalog/mergeable.ts';
import { hasMerge, type Merge, removeMerge } from '../catalog/merges.ts';
import { findWriter, type VolumeRow } from '../catalog/volumes.ts';
import { checkChain } from '../images/chain.ts';
import { srImage } from '../images/lock.ts';
import { volumeUri } from '../images/uri.ts';
import { imageFile } from '../layout/sr-folder.ts';
import { changeCatalog } from '../store/catalog.ts';
import { stopAt } from '../trees/merge-fault-points.ts';
import { canReplaceChild, lockPair, moveToParent, replaceChild } from '../trees/switch.ts';
import {
  changeCatalogUnlessAborted,
  type MergeOptions,
  type MergeOutcome,
  makeSpace,
  markMerging,
  recordMerge,
} from './merge-steps.ts';

/** Milliseconds between checks whether another process needs the images. */
const pollInterval = 50;

/** A recorded merge, with the lock of its images. */
interface StartedMerge {
  readonly lock: MergeLock;
  /** The URI of the running disk that builds on the images. Undefined if none runs. */
  readonly disk: string | undefined;
  /** Copies the child's data into the parent. `lost`: another process needed the disk and stopped the merge. */
  readonly write: () => Promise<'written' | 'lost'>;
}

/**
 * Merges a child into its parent. No other process can use the two images meanwhile, except one running disk of this
 * host that builds on both. Its guest continues.
 *
 * @param interrupted the parent, if this merge was begun before.
 * @throws PluginError `MergeFailed`, `DiskUnresponsive`, `ImageDamaged`, `ImageMissing`, `ToolMissing`,
 * `ImageToolFailed`; NumberedError `NoSpace`; the signal's reason; as changeCatalog.
 */
export async function mergeImages(
  sr: AttachedSr,
  merge: Merge,
  interrupted: Image | undefined,
  options: MergeOptions,
): Promise<MergeOutcome> {
  const gaveWay = new AbortController();
  const signal = AbortSignal.any([options.signal, gaveWay.signal]);
  // Leaked clusters can only be freed while no disk uses the parent.
  const isParentIntact = interrupted === undefined || (await isIntact(sr.path, interrupted, options.signal));
  // Release the locks of the images after the lock of the catalog.
  using opened = new DisposableStack();
  const tryToStart = (): Promise<StartedMerge | MergeOutcome | number> =>
    changeCatalog(sr, ({ database }) =>
      start(database, sr, merge, isParentIntact, { ...options, signal }, opened),
    );
  let started = await tryToStart();
  if (typeof started === 'number') {
    await sleep(started + 1, undefined, { signal }).catch(() => signal.throwIfAborted());
    started = await tryToStart();
  }
  if (typeof started === 'number') return 'busy';
  if (typeof started === 'string') return started;
  stopAt('begun');
  const { lock } = started;
  const timer = setInterval(() => {
    if (lock.isRequested()) gaveWay.abort();
  }, pollInterval);
  try {
    if ((await started.write()) === 'lost') return 'gave-way';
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

/** Whether the tables of an image are intact. The image may be open. Returns false if a process is writing to it. */
export async function isIntact(folder: string, image: Image, signal: AbortSignal): Promise<boolean> {
  const { check } = formatDriver(image.format);
  if (check === undefined) return true;
  try {
    const { leaks, corruptions } = await check(imageFile(folder, image), [], signal);
    return leaks + corruptions === 0;
  } catch (error) {
    if (!(error instanceof PluginError)) throw error;
    return false;
  }
}

/** Returns a number of milliseconds if a disk above the images may be migrating for so long. */
async function start(
  database: CatalogWriter,
  sr: AttachedSr,
  merge: Merge,
  isParentIntact: boolean,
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
  if (!(await makeSpace(sr, images))) return 'no-space';
  const writeOptions = { ...options, inherit: lock.descriptors };
  if (writer === undefined) {
    const isRepeated = hasMerge(database, merge);
    await record(database, sr.path, images);
    return { lock, disk: undefined, write: () => writeOffline(sr.path, images, isRepeated, writeOptions) };
  }
  if (!canReplaceChild(sr.path, images)) return 'busy';
  const disk = volumeUri(sr.path, writer);
  lock.setWriter(writer.image.uuid);
  const write = await withRunningDisk(disk, (running) =>
    startBelowDisk(running, toPair(sr.path, images), isParentIntact, writeOptions, () =>
      record(database, sr.path, images),
    ),
  );
  return write === undefined || write === 'busy' ? 'busy' : { lock, disk, write };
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
  pair: MergePair,
  isParentIntact: boolean,
  writeOptions: Parameters<NonNullable<RunningDisk['merging']>['begin']>[1],
  recordStart: () => Promise<void>,
): Promise<StartedMerge['write'] | 'busy'> {
  if (merging === undefined) return 'busy';
  if (merging.isWritten(pair)) return async () => 'written';
  if (!isParentIntact) return 'busy';
  await recordStart();
  return await merging.begin(pair, writeOptions);
}

async function writeOffline(
  folder: string,
  images: MergeImages,
  isRepeated: boolean,
  writeOptions: Parameters<NonNullable<RunningDisk['merging']>['begin']>[1],
): Promise<'written'> {
  const { parent, child } = toPair(folder, images);
  if (isRepeated)
    await formatDriver(images.parent.format).freeLeaks?.(parent, writeOptions.inherit, writeOptions.signal);
  await formatDriver(images.child.format).mergeIntoParent?.(child, parent, writeOptions);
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
  if (disk !== undefined) {
    const replace = (): void => replaceChild(database, folder, images);
    const isEnded = await withRunningDisk(disk, async ({ merging }) =>
      merging?.end(toPair(folder, images), replace),
    );
    // If the disk was deactivated meanwhile, a later merge runs without it.
    return isEnded === true ? 'merged' : 'gave-way';
  }
  if (canReplaceChild(folder, images)) replaceChild(database, folder, images);
  else await moveToParent(database, folder, lock.descriptors, images);
  return 'merged';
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
    const { freeLeaks } = formatDriver(images.parent.format);
    if (disk === undefined) await freeLeaks?.(imageFile(sr.path, images.parent), lock.descriptors);
    removeMerge(database, merge);
  });
}

function toPair(folder: string, { parent, child }: MergeImages): MergePair {
  return { parent: imageFile(folder, parent), child: imageFile(folder, child) };
}
