/**
 * Merges two images below a disk that QEMU serves. qemu-img writes to the parent, while the disk's process reads both images. That is
 * safe because the child hides all changes of the parent. The process then opens the parent again, in place of both.
 */
import { readChain } from '../../formats/chain/index.ts';
import { formatDriver, type ImageFormat } from '../../formats/index.ts';
import { hidesItsMerge } from '../../formats/qcow2/merge.ts';
import { faultPoint } from '../../src/fault-point.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { hasOpen } from '../disks/process.ts';
import type { DiskMerging, MergePair } from '../disks/running-disk.ts';
import { frozenNode, frozenNodes, leafNode, parentNodeName } from './block-nodes.ts';
import { shareCache } from './caches.ts';
import { isCopying } from './copy-job.ts';
import { listImageNodes, mayWrite } from './graph.ts';
import { type LiveDisk, withLiveDisk } from './live-disk.ts';
import { nameParent } from './name-parent.ts';
import { type Qmp, QmpRefusal } from './qmp.ts';
import { recoverDisk } from './recover-disk.ts';

export function qemuMerging(disk: LiveDisk): DiskMerging {
  const isWritten = ({ parent, child }: MergePair): boolean =>
    hasOpen(disk.pid, parent) && !hasOpen(disk.pid, child);
  return {
    isWritten,
    async begin(pair, options) {
      if (!(await withLiveDisk(disk, (qmp) => canBegin(disk, qmp, pair)))) return 'busy';
      return async () => {
        await options.prepare();
        await formatDriver('qcow2').mergeIntoParent?.(pair.child, pair.parent, {
          ...options,
          isBelowDisk: true,
          direct: disk.io.direct,
        });
        return 'written';
      };
    },
    async end(pair, replace) {
      await withLiveDisk(disk, (qmp) => leaveOutChild(disk, qmp, pair));
      if (!isWritten(pair)) return false;
      await replace();
      return true;
    },
    nameParent: (pair) => nameParent(disk, pair),
    // qemu-img ends with its garbage collector.
    giveUp: async () => {},
  };
}

/** The nodes around two images of a disk's chain. */
interface Neighbours {
  /** The node that builds on the child. */
  readonly above: string;
  /** Whether that is the disk's own image. */
  readonly isLeaf: boolean;
  readonly parent: string;
  /** The parent's. */
  readonly format: ImageFormat;
  readonly below: string | null;
  /** The number of images of the chain after the merge. */
  readonly depth: number;
}

/** Undefined unless the process reads the files that have these names now. */
async function findNeighbours(
  disk: LiveDisk,
  qmp: Qmp,
  { parent, child }: MergePair,
): Promise<Neighbours | undefined> {
  const { chain } = await recoverDisk(disk, qmp);
  if (!hasOpen(disk.pid, parent) || !hasOpen(disk.pid, child)) return undefined;
  const { images } = readChain(disk.path, 'qcow2');
  const paths = images.map(({ path }) => path);
  const place = paths.indexOf(child);
  const [above, node] = [chain[place - 1], chain[place + 1]];
  if (
    above === undefined ||
    node === undefined ||
    paths[place + 1] !== parent ||
    chain.length !== paths.length
  )
    return undefined;
  return {
    above,
    isLeaf: place === 1,
    parent: node,
    format: images[place + 1]?.format ?? 'qcow2',
    below: chain[place + 2] ?? null,
    depth: chain.length - 1,
  };
}

async function canBegin(disk: LiveDisk, qmp: Qmp, pair: MergePair): Promise<boolean> {
  const nodes = await findNeighbours(disk, qmp, pair);
  if (nodes === undefined || !hidesItsMerge(pair.child, pair.parent)) return false;
  // A disk that is copied is about to leave the SR.
  return !(await mayWrite(qmp, nodes.parent)) && !(await isCopying(qmp));
}

async function leaveOutChild(disk: LiveDisk, qmp: Qmp, pair: MergePair): Promise<void> {
  const nodes = await findNeighbours(disk, qmp, pair);
  if (nodes === undefined) return;
  const { above, isLeaf, format, below, depth } = nodes;
  const taken = await listImageNodes(qmp);
  let number = 1;
  while (taken.includes(parentNodeName(number))) number++;
  const merged = parentNodeName(number);
  try {
    // The old node of the parent has outdated tables in its cache.
    for (const node of frozenNodes(merged, { path: pair.parent, format }, disk.io, {
      backing: below,
      depth,
    }))
      await qmp.execute('blockdev-add', node);
    faultPoint('live-merge.opened');
    const place = { backing: merged, depth };
    const options = isLeaf ? leafNode(above, disk.io, place) : frozenNode(above, 'qcow2', disk.io, place);
    await qmp.execute('blockdev-reopen', { options: [options] });
    faultPoint('live-merge.switched');
  } catch (error) {
    if (!(error instanceof QmpRefusal)) throw error;
    await recoverDisk(disk, qmp);
    throw new PluginError(
      'MergeFailed',
      `The image ${pair.child} could not be merged into its parent under its running disk: ${error.message}.`,
    );
  }
  await recoverDisk(disk, qmp);
  faultPoint('live-merge.closed');
  await shareCache(disk, qmp);
}
