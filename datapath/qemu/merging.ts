/**
 * Merges images below a running disk in the disk's own process. The disk's own image is not involved, so
 * writes of its guest do not prolong a merge.
 */
import { basename } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { readChain } from '../../formats/chain/index.ts';
import { faultPoint } from '../../src/fault-point.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { hasOpen } from '../disks/process.ts';
import type { DiskMerging, MergeOptions, MergePair } from '../disks/running-disk.ts';
import { hasWaitingWrites } from '../wait-for-space/library.ts';
import { isCopying } from './copy-job.ts';
import { waitUntilConcluded } from './jobs.ts';
import { type LiveDisk, withLiveDisk } from './live-disk.ts';
import { cancelMerge, findMerge, mergeJobOf } from './merge-job.ts';
import { type Qmp, QmpRefusal } from './qmp.ts';
import { recoverDisk } from './recover-disk.ts';

/** Milliseconds between two checks of a merge's progress. */
const pollInterval = 200;

/** Merging below a disk that QEMU serves. */
export function qemuMerging(disk: LiveDisk): DiskMerging {
  return {
    isWritten: ({ parent, child }) => hasOpen(disk.pid, parent) && !hasOpen(disk.pid, child),
    async begin(pair, options) {
      const begun = await withLiveDisk(disk, (qmp) => begin(disk, qmp, pair, options));
      return begun === 'begun' ? () => watch(disk, pair, options) : begun;
    },
    async end(pair, replace) {
      await withLiveDisk(disk, (qmp) => finalize(disk, qmp, pair));
      // The merge was cancelled meanwhile, for example by a snapshot.
      if (hasOpen(disk.pid, pair.child)) return false;
      replace();
      return true;
    },
    giveUp: async () =>
      await withLiveDisk(disk, async (qmp) => {
        await cancelMerge(qmp);
        await recoverDisk(disk, qmp);
      }),
  };
}

async function begin(
  disk: LiveDisk,
  qmp: Qmp,
  { parent, child }: MergePair,
  { rate }: MergeOptions,
): Promise<'begun' | 'busy'> {
  const { served, chain: nodes, merge } = await recoverDisk(disk, qmp);
  if (merge !== undefined) return merge.id === mergeJobOf(child) ? 'begun' : 'busy';
  // A running copy blocks the node that is served, and a merge needs that node to name the chain.
  if (await isCopying(qmp)) return 'busy';
  // The process must have the files open that have these names now.
  if (!hasOpen(disk.pid, parent) || !hasOpen(disk.pid, child)) return 'busy';
  const paths = readChain(disk.path, 'qcow2').images.map(({ path }) => path);
  const place = paths.indexOf(child);
  if (place < 1 || paths[place + 1] !== parent || nodes.length !== paths.length) return 'busy';
  try {
    await qmp.execute('block-commit', {
      'job-id': mergeJobOf(child),
      device: served,
      'top-node': nodes[place],
      'base-node': nodes[place + 1],
      // The parent's file will get the child's name.
      'backing-file': basename(child),
      'auto-finalize': false,
      'auto-dismiss': false,
      ...(rate === undefined ? {} : { speed: rate }),
    });
  } catch (error) {
    throw toFailure(child, error);
  }
  faultPoint('live-merge.started');
  return 'begun';
}

/**
 * Waits until the parent has all data. Returns `lost` if the process has ended or does not know the merge.
 * Also returns `lost` if its writes wait for space: the merge then continues by itself, and the caller may be
 * able to free space.
 */
async function watch(
  disk: LiveDisk,
  { child }: MergePair,
  { signal, onProgress }: MergeOptions,
): Promise<'written' | 'lost'> {
  for (;;) {
    signal.throwIfAborted();
    if (hasWaitingWrites(disk.pid)) return 'lost';
    const job = await askForJob(disk);
    if (job?.id !== mergeJobOf(child)) return 'lost';
    if (job.error !== undefined) throw failure(child, job.error);
    if (job.status === 'pending' || job.status === 'concluded') return 'written';
    onProgress(job['current-progress'] / Math.max(1, job['total-progress']));
    await sleep(pollInterval, undefined, { signal }).catch(() => {});
  }
}

async function askForJob(disk: LiveDisk): Promise<Awaited<ReturnType<typeof findMerge>>> {
  try {
    return await withLiveDisk(disk, findMerge);
  } catch (error) {
    // The guest was shut down.
    if (error instanceof PluginError && error.name === 'DiskUnresponsive') return undefined;
    throw error;
  }
}

async function finalize(disk: LiveDisk, qmp: Qmp, { child }: MergePair): Promise<void> {
  const job = await findMerge(qmp);
  if (job?.id === mergeJobOf(child) && job.status === 'pending') {
    try {
      await qmp.execute('job-finalize', { id: job.id });
    } catch (error) {
      throw toFailure(child, error);
    }
    faultPoint('live-merge.finalized');
    const { error } = (await waitUntilConcluded(qmp, job.id)) ?? {};
    if (error !== undefined) throw failure(child, error);
  }
  await recoverDisk(disk, qmp);
  faultPoint('live-merge.settled');
}

function toFailure(child: string, error: unknown): unknown {
  return error instanceof QmpRefusal ? failure(child, error.message) : error;
}

function failure(child: string, why: string): PluginError {
  return new PluginError(
    'MergeFailed',
    `The image ${child} could not be merged into its parent under its running disk: ${why}.`,
  );
}
