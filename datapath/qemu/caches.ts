/** Bounds the memory for the tables of a disk's images. QEMU alone would take 32 MiB for each image. */
import { totalmem } from 'node:os';
import { log } from '../../src/posix/log.ts';
import { frozenNode, leafNode, type TableCache } from './block-nodes.ts';
import { listChainNodes } from './graph.ts';
import type { LiveDisk } from './live-disk.ts';
import { type Qmp, QmpRefusal } from './qmp.ts';

const MiB = 1 << 20;

/** The bytes for one disk: 1/32 of the host's memory, within limits. 1 MiB covers 8 GiB of one image. QEMU takes only what is used. */
export function cacheOfDisk(memory = totalmem()): TableCache['bytes'] {
  return Math.min(Math.max(Math.ceil(memory / 32 / (32 * MiB)) * 32 * MiB, 32 * MiB), 128 * MiB);
}

/** Gives each image of a written disk an equal part, after its chain has changed. A failure only costs memory or speed. */
export async function shareCache({ io, path }: LiveDisk, qmp: Qmp): Promise<void> {
  if (io.cache === undefined) return;
  const chain = await listChainNodes(qmp);
  const options = (io.cache.hasRawRoot ? chain.slice(0, -1) : chain).map((name, index) => {
    const place = { backing: chain[index + 1] ?? null, depth: chain.length };
    return index === 0 ? leafNode(name, io, place) : frozenNode(name, 'qcow2', io, place);
  });
  try {
    await qmp.execute('blockdev-reopen', { options });
  } catch (error) {
    if (!(error instanceof QmpRefusal)) throw error;
    log('warning', `the images of the disk ${path} keep the sizes of their caches: ${error.message}`);
  }
}
