/** Sets the sizes of the caches in a disk's process; see disks/cache-budget.ts. */
import { log } from '../../src/posix/log.ts';
import { type CacheShare, cacheOf, readShare, writeShare } from '../disks/cache-budget.ts';
import { processPaths } from '../disks/paths.ts';
import { frozenNode, type InputOutput, leafNode } from './block-nodes.ts';
import { listChainNodes } from './graph.ts';
import { listJobs } from './jobs.ts';
import type { LiveDisk } from './live-disk.ts';
import { type Qmp, QmpRefusal, withQmp } from './qmp.ts';

/** Milliseconds for the process to answer the watcher. The disk cannot be paused meanwhile. */
const limit = 5_000;

/** The options of a disk's images, with the cache that the disk has now. */
export function withCache(io: InputOutput, share: CacheShare | undefined): InputOutput {
  return share === undefined || io.cache === undefined
    ? io
    : { ...io, cache: { ...io.cache, bytes: cacheOf(share) } };
}

/**
 * Gives each image of a written disk an equal part, after its chain or its share has changed.
 *
 * @returns false if QEMU refuses. That only costs memory or speed.
 */
export async function shareCache(
  disk: LiveDisk,
  qmp: Qmp,
  change: Partial<CacheShare> = {},
): Promise<boolean> {
  const { cache } = disk.io;
  if (cache === undefined) return true;
  const chain = await listChainNodes(qmp);
  const before = readShare(disk.key);
  const share = before && { ...before, ...change, depth: chain.length };
  const io = withCache(disk.io, share);
  const options = (cache.hasRawRoot ? chain.slice(0, -1) : chain).map((name, index) => {
    const place = { backing: chain[index + 1] ?? null, depth: chain.length };
    return index === 0 ? leafNode(name, io, place) : frozenNode(name, 'qcow2', io, place);
  });
  try {
    await qmp.execute('blockdev-reopen', { options });
  } catch (error) {
    if (!(error instanceof QmpRefusal)) throw error;
    log('warning', `the images of the disk ${disk.path} keep the sizes of their caches: ${error.message}`);
    return false;
  }
  if (share !== undefined) writeShare(disk.key, share);
  return true;
}

/** Returns false if that is not possible now. A merge or a copy has its own nodes in the chain. */
export async function setCachePart(disk: LiveDisk, part: number): Promise<boolean> {
  return await withQmp(
    processPaths(disk.key).qmp,
    limit,
    async (qmp) => (await listJobs(qmp)).length === 0 && (await shareCache(disk, qmp, { part })),
  );
}
