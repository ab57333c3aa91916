/** Lists the work of garbage collection in an SR on this host. */
import { parse } from 'node:path';
import { isRunning, listWrittenDisks } from '../../datapath/running/index.ts';
import { formatDriver } from '../../formats/index.ts';
import { type Image, listChain } from '../catalog/images.ts';
import type { CatalogReader } from '../catalog/locked.ts';
import {
  canMergeLive,
  findLeafMerge,
  findMergeable,
  listMergeable,
  type MergeImages,
} from '../catalog/mergeable.ts';
import { allocatedSize } from '../images/allocation.ts';
import { imageFile } from '../layout/sr-folder.ts';
import { depthLimit } from '../trees/depth.ts';

/** A leaf is frozen and merged if that frees 1/8 of the disk's data. A smaller part would copy frequently written blocks more often. */
const parts = 8;
/** It must also free more than this number of bytes, because each merge has a fixed cost. */
const minimum = 4 << 20;

/** The work of a pass. */
export interface Work {
  /** Possible merges, starting with the smallest child. The images may be in use. */
  readonly merges: readonly MergeImages[];
  /** Images to which disks of this host write. They can be frozen, and then be merged with their parents. */
  readonly leaves: readonly MergeImages[];
  /** Leaves that can return to the kernel: the parent is raw, and no snapshot needs it. */
  readonly returns: readonly MergeImages[];
}

export function listWork(database: CatalogReader, folder: string): Work {
  const merges = listMergeable(database).flatMap((merge) => findMergeable(database, merge) ?? []);
  const leaves = listWrittenDisks()
    .filter(isRunning)
    .flatMap((disk) => {
      const images = findLeafMerge(database, parse(disk.path).name);
      if (images === undefined || imageFile(folder, images.child) !== disk.path) return [];
      return canMergeLive(images) ? [images] : [];
    });
  const open = leaves.filter((leaf) => mayGetOverlay(database, leaf, merges));
  return {
    merges: merges.filter(({ child }) => !leaves.some((leaf) => leaf.child.uuid === child.uuid)),
    leaves: open,
    returns: open.filter(
      ({ parent, child }) =>
        formatDriver(parent.format).staysOpen && merges.some((merge) => merge.child.uuid === child.uuid),
    ),
  };
}

/** Whether a leaf and its parent each hold more than 1/8 of the disk. That shows without a look into the files. */
export function hasGrown(folder: string, { parent, child }: MergeImages): boolean {
  const wanted = Math.max(Number(child.virtualSize) / parts, minimum);
  return [child, parent].every((image) => sizeOf(folder, image) > wanted);
}

/**
 * Whether the merge of a leaf is worth its cost.
 *
 * @param freed the bytes that it frees.
 * @param isFull whether disks wait for space.
 */
export function isLeafDue(folder: string, leaf: MergeImages, freed: number, isFull: boolean): boolean {
  const data = sizeOf(folder, leaf.parent) + sizeOf(folder, leaf.child) - freed;
  return isFull ? freed > minimum : freed > Math.max(data / parts, minimum) || hasGrown(folder, leaf);
}

export function sizeOf(folder: string, image: Image): number {
  return Number(allocatedSize(imageFile(folder, image)) ?? 0n);
}

/**
 * Whether the leaf may get an overlay. While another merge of the chain is waiting, each pass would make the chain
 * longer.
 */
function mayGetOverlay(
  database: CatalogReader,
  { child }: MergeImages,
  merges: readonly MergeImages[],
): boolean {
  const chain = listChain(database, child);
  const isWaiting = merges.some((merge) => merge.child.uuid === child.parent && canMergeLive(merge));
  return !isWaiting && chain.length < depthLimit;
}
