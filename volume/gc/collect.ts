/** Garbage collection: one pass over an SR by this host. */

import {
  listNotedDamage,
  pauseThresholds,
  restoreFreeSpaceWatcher,
  stopOrphanedDisks,
} from '../../datapath/running/index.ts';
import { isWritten } from '../../formats/locks/index.ts';
import { log } from '../../src/posix/log.ts';
import { isKind } from '../../src/smapi/errors.ts';
import { messageOf } from '../../src/text/error-message.ts';
import type { AttachedSr } from '../attached/attached.ts';
import { listWithDescendants } from '../catalog/images.ts';
import type { CatalogReader } from '../catalog/locked.ts';
import { canMergeLive } from '../catalog/mergeable.ts';
import { findWriter } from '../catalog/volumes.ts';
import { srImage } from '../images/lock.ts';
import { imageFile } from '../layout/sr-folder.ts';
import { advise, listSnapshotRemedies, type Remedy, shutdownRemedy } from '../space/advice.ts';
import { readSrSpace, usableForMerges } from '../space/merge-space.ts';
import { ensureReserve, makeSpaceForLocks, sizeOfReserve } from '../space/reserve.ts';
import { readCatalog } from '../store/catalog.ts';
import { changeGcNotes, readGcNotes } from '../store/gc-notes.ts';
import { refuseOutdated } from '../store/refuse-outdated.ts';
import { followLimits } from '../volumes/limits.ts';
import { CoalescingTask } from '../xapi/coalescing-task.ts';
import { freezeLeaf } from './freeze-leaf.ts';
import { mergeImages } from './merge.ts';
import type { MergeOptions, MergeOutcome } from './merge-steps.ts';
import { Order, type Step } from './order.ts';
import { recoverAll, recoverCatalog } from './recover.ts';
import { returnToKernel } from './return-to-kernel.ts';
import { survey } from './survey.ts';
import { listWork } from './work.ts';

/** Milliseconds between two calls of stopOrphanedDisks. */
const orphanedDisksInterval = 10_000;

/** The number of merges of a pass, by outcome. */
export interface Collected extends Readonly<Record<MergeOutcome, number>> {
  /** The reasons of the merges that have failed, by the uuids of their children. */
  readonly failures: ReadonlyMap<string, string>;
  /** How to get space, if the SR is still full. */
  readonly advice: string | undefined;
}

/**
 * Merges images until this host can merge no more. Several hosts may do this at once, because the locks of the images
 * prevent a second merge. After a failed merge, the pass continues.
 *
 * @throws PluginError `SROutdated`; the signal's reason; as readCatalog.
 */
export async function collect(sr: AttachedSr, options: MergeOptions): Promise<Collected> {
  // Only the watcher resumes paused disks.
  await restoreFreeSpaceWatcher().catch((error: unknown) => log('warning', messageOf(error)));
  await stopOrphanedDisks();
  using _ending = endOrphanedDisksPeriodically();
  await refuseOutdated(sr);
  await makeSpaceForLocks(sr);
  await recoverAll(sr);
  await followLimits(sr);
  const task = new CoalescingTask(sr.uuid);
  const onProgress = (progress: number, bytes?: number): void => {
    options.onProgress(progress, bytes);
    task.report(progress);
  };
  const merged = await mergeAll(sr, { ...options, onProgress }).catch(async (error: unknown) => {
    await task.end(options.signal.aborted ? 'cancelled' : 'failure');
    throw error;
  });
  await task.end(merged.failures.size > 0 ? 'failure' : 'success');
  noteFailures(sr, merged.failures);
  await survey(sr, options);
  await recoverCatalog(sr).catch((error: unknown) => log('warning', messageOf(error)));
  await ensureReserve(sr);
  const advice = await findAdvice(sr);
  changeGcNotes(sr.uuid, { advice });
  return { ...merged, advice };
}

async function mergeAll(sr: AttachedSr, options: MergeOptions): Promise<Omit<Collected, 'advice'>> {
  const counts = { merged: 0, busy: 0, gone: 0, 'no-space': 0, 'gave-way': 0 };
  const failures = new Map<string, string>();
  const order = new Order(sr.path);
  let copied = 0;
  for (;;) {
    options.signal.throwIfAborted();
    const work = await readCatalog(sr, ({ database }) => listWork(database, sr.path));
    const steps = order.list(work, work.leaves.length > 0 && (await readSrSpace(sr)).isFull);
    const [step] = steps;
    if (step === undefined) return { ...counts, failures };
    order.noteTried(step);
    const [done, copiedBefore] = [counts.merged, copied];
    const onProgress = (progress: number, bytes = 0): void => {
      copied = copiedBefore + bytes;
      // Only the number of remaining merges is known, not their size.
      options.onProgress((done + progress) / (done + steps.length), copied);
    };
    try {
      const outcome = await take(sr, step, { ...options, onProgress });
      if (outcome !== 'frozen' && outcome !== 'stays') counts[outcome]++;
    } catch (error) {
      if (options.signal.aborted) throw error;
      const { uuid } = step.images.child;
      log(
        'warning',
        `the image ${uuid} of the SR ${sr.uuid} could not be merged into its parent: ${messageOf(error)}`,
      );
      if (isKind(error, 'SRFull', 'NoSpace')) counts['no-space']++;
      else failures.set(uuid, messageOf(error));
    }
  }
}

async function take(
  sr: AttachedSr,
  { kind, images, freed }: Step,
  options: MergeOptions,
): Promise<MergeOutcome | 'frozen' | 'stays'> {
  const { parent, child } = images;
  // Each attempt would read all tables again.
  const files = [parent, child].map((image) => imageFile(sr.path, image));
  const damage = listNotedDamage().find(({ path }) => files.includes(path));
  if (damage !== undefined) throw new Error(damage.sentence);
  if (kind === 'merge') return await mergeImages(sr, { parent: parent.uuid, child: child.uuid }, options);
  return kind === 'freeze' ? await freezeLeaf(sr, images, freed) : await returnToKernel(sr, images, options);
}

function noteFailures(sr: AttachedSr, failed: ReadonlyMap<string, string>): void {
  const before = readGcNotes(sr.uuid).failures;
  const entries = [...failed].map(
    ([child, why]) => [child, { count: (before[child]?.count ?? 0) + 1, why }] as const,
  );
  changeGcNotes(sr.uuid, { failures: Object.fromEntries(entries) });
}

async function findAdvice(sr: AttachedSr): Promise<string | undefined> {
  const space = await readSrSpace(sr);
  const lacking = pauseThresholds(space.total).high - space.free;
  if (!space.isFull || lacking <= 0) return undefined;
  const remedies = await readCatalog(sr, ({ database }) => [
    ...listSnapshotRemedies(database),
    ...listShutdowns(database, sr.path),
  ]);
  return advise(sr.path, remedies, lacking, usableForMerges(space) + Number(sizeOfReserve(sr.path)));
}

/** A merge waits for the end of a disk if it is of a vhd into a raw image, or if several disks run above it. */
function listShutdowns(database: CatalogReader, folder: string): readonly Remedy[] {
  return listWork(database, folder).merges.flatMap((images) => {
    const running = listWithDescendants(database, images.child.uuid)
      .flatMap(({ uuid }) => findWriter(database, uuid) ?? [])
      .filter(({ image }) => isWritten(srImage(folder, image)));
    const blocking = canMergeLive(images) ? running.slice(1) : running;
    return blocking.length === 0 ? [] : [shutdownRemedy(blocking, images)];
  });
}

/** Repeats stopOrphanedDisks until disposed. A VM on another host may wait for its disk, and a merge can take hours. */
function endOrphanedDisksPeriodically(): Disposable {
  const timer = setInterval(stopOrphanedDisks, orphanedDisksInterval);
  return { [Symbol.dispose]: () => clearInterval(timer) };
}
