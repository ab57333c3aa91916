/** Garbage collection: one pass over an SR by this host. */

import { parse } from 'node:path';
import {
  listWrittenDisks,
  restoreFreeSpaceWatcher,
  stopOrphanedDisks,
  withRunningDisk,
} from '../../datapath/running/index.ts';
import { log } from '../../src/posix/log.ts';
import { messageOf } from '../../src/text/error-message.ts';
import type { AttachedSr } from '../attached/attached.ts';
import { hasIntents } from '../catalog/intents.ts';
import type { CatalogReader, CatalogWriter } from '../catalog/locked.ts';
import type { Merge } from '../catalog/merges.ts';
import { findWriter, type VolumeRow } from '../catalog/volumes.ts';
import { volumeUri } from '../images/uri.ts';
import { imagesFolder } from '../layout/sr-folder.ts';
import { changeCatalog, readCatalog } from '../store/catalog.ts';
import { refuseOutdated } from '../store/refuse-outdated.ts';
import { recoverLeaf } from '../trees/running-overlay.ts';
import { freezeLeaf } from './freeze-leaf.ts';
import { mergeImages } from './merge.ts';
import type { MergeOptions, MergeOutcome } from './merge-steps.ts';
import { ensureReserve, makeSpaceForLocks } from './reserve.ts';
import { findInterruptedParent, listWork } from './work.ts';

/** Milliseconds between two calls of stopOrphanedDisks. */
const orphanedDisksInterval = 10_000;

/** The number of merges of a pass, by outcome. */
export interface Collected extends Readonly<Record<MergeOutcome, number>> {
  /** Failed merges. The log has the reasons. */
  readonly failed: number;
}

/**
 * Merges images until this host can merge no more, starting with the smallest child. Several hosts may do this at
 * once, because the locks of the images prevent a second merge.
 *
 * When all other merges are done, the leaves of running disks are frozen one after the other, each once per pass. So
 * the pass ends, no matter how much guests write. Only one chain at a time is one image longer.
 *
 * A failed merge is logged, and the pass continues.
 *
 * @throws PluginError `SROutdated`; the signal's reason; as readCatalog.
 */
export async function collect(sr: AttachedSr, options: MergeOptions): Promise<Collected> {
  await restartFreeSpaceWatcher();
  await stopOrphanedDisks();
  using _ending = endOrphanedDisksPeriodically();
  await refuseOutdated(sr);
  await makeSpaceForLocks(sr);
  await recover(sr);
  const counts = { merged: 0, busy: 0, gone: 0, 'no-space': 0, 'gave-way': 0, failed: 0 };
  const tried = new Set<string>();
  for (;;) {
    options.signal.throwIfAborted();
    const { merge, interrupted, remaining, leaf, isClean } = await readCatalog(sr, ({ database }) =>
      findNextStep(database, sr.path, tried),
    );
    if (merge !== undefined) {
      tried.add(nameOf(merge));
      const done = counts.merged;
      // Only the number of remaining merges is known, not their size.
      const onProgress = (progress: number): void =>
        options.onProgress((done + progress) / (done + remaining));
      const work = (): Promise<MergeOutcome> =>
        mergeImages(sr, merge, interrupted, { ...options, onProgress });
      const outcome = await attempt(sr, merge.child, options, work);
      counts[outcome]++;
    } else if (leaf !== undefined) {
      tried.add(leaf.child.uuid);
      const outcome = await attempt(sr, leaf.child.uuid, options, () => freezeLeaf(sr, leaf, options.signal));
      if (outcome !== 'frozen') counts[outcome]++;
    } else {
      if (!isClean) await changeCatalog(sr, () => {}).catch((error) => log('warning', messageOf(error)));
      await ensureReserve(sr);
      return counts;
    }
  }
}

/** Reads all that the next step of a pass needs from the catalog. */
function findNextStep(database: CatalogReader, folder: string, tried: ReadonlySet<string>) {
  const { merges, leaves } = listWork(database, folder);
  const merge = merges.find((each) => !tried.has(nameOf(each)));
  return {
    merge,
    interrupted: merge === undefined ? undefined : findInterruptedParent(database, merge),
    remaining: merges.length,
    leaf: leaves.find(({ child }) => !tried.has(child.uuid)),
    isClean: !hasIntents(database, 'any'),
  };
}

/** Repeats stopOrphanedDisks until disposed. A VM on another host may wait for its disk, and a merge can take hours. */
function endOrphanedDisksPeriodically(): Disposable {
  const timer = setInterval(stopOrphanedDisks, orphanedDisksInterval);
  return { [Symbol.dispose]: () => clearInterval(timer) };
}

/** Restarts the watcher of free space, because only the watcher resumes paused disks. */
async function restartFreeSpaceWatcher(): Promise<void> {
  try {
    await restoreFreeSpaceWatcher();
  } catch (error) {
    log('warning', messageOf(error));
  }
}

/** Cleans up after dead calls, because their unneeded image files take space. */
async function recoverCatalog(sr: AttachedSr): Promise<void> {
  const isClean = await readCatalog(sr, ({ database }) => !hasIntents(database, 'any'));
  if (!isClean) await changeCatalog(sr, () => {});
}

/**
 * Cleans up below running disks of this host after dead calls. Such calls may leave merges that still run, and frozen
 * images of incomplete snapshots.
 */
async function recover(sr: AttachedSr): Promise<void> {
  const disks = listWrittenDisks().filter(({ path }) => path.startsWith(`${imagesFolder(sr.path)}/`));
  // With a disk, changeCatalog recovers the catalog.
  if (disks.length === 0) await recoverCatalog(sr);
  for (const { path } of disks) {
    try {
      await changeCatalog(sr, async ({ database }) => {
        const row = findWriter(database, parse(path).name);
        if (row !== undefined) await recoverDisk(database, sr.path, row);
      });
    } catch (error) {
      log('warning', messageOf(error));
    }
  }
}

async function recoverDisk(database: CatalogWriter, folder: string, row: VolumeRow): Promise<void> {
  await withRunningDisk(volumeUri(folder, row), (disk) => recoverLeaf(database, folder, disk, row.image));
}

/** Runs a step of a merge. Errors are logged. */
async function attempt<T>(
  sr: AttachedSr,
  child: string,
  { signal }: MergeOptions,
  work: () => Promise<T>,
): Promise<T | 'failed'> {
  try {
    return await work();
  } catch (error) {
    if (signal.aborted) throw error;
    log(
      'warning',
      `the image ${child} of the SR ${sr.uuid} could not be merged into its parent: ${messageOf(error)}`,
    );
    return 'failed';
  }
}

function nameOf({ parent, child }: Merge): string {
  return `${parent} ${child}`;
}
