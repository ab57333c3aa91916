/** Lists the work of garbage collection in an SR on this host. */
import { parse } from 'node:path';
import { isRunning, listWrittenDisks } from '../../datapath/running/index.ts';
import { formatDriver } from '../../formats/index.ts';
import { type Image, listChain } from '../catalog/images.ts';
import type { CatalogReader } from '../catalog/locked.ts';
import { findLeafMerge, findMergeable, listMergeable, type MergeImages } from '../catalog/mergeable.ts';
import { hasMerge, type Merge } from '../catalog/merges.ts';
import { allocatedSize } from '../images/allocation.ts';
import { imageFile } from '../layout/sr-folder.ts';
import { depthLimit } from '../trees/depth.ts';

/**
 * A leaf is frozen and merged if it and its parent each hold more than 1/8 of the disk. So a disk takes at most 1/8
 * beyond its size. A smaller part would copy frequently written blocks more often.
 */
const sizeParts = 8n;
/** Both must also hold more than this number of bytes, because each merge has a fixed cost. */
const minimum = 4n << 20n;

/** The work of a pass. */
export interface Work {
  /** Possible merges, starting with the smallest child. The images may be in use. */
  readonly merges: readonly Merge[];
  /** Images to which disks of this host write. They must be frozen before they are merged with their parents. */
  readonly leaves: readonly MergeImages[];
}

/** Lists the work. The leaf of a running disk is only listed once it has grown. */
export function listWork(database: CatalogReader, folder: string): Work {
  const merges = listMergeable(database);
  const written = listWrittenDisks().filter(isRunning);
  const leaves = written.flatMap((disk) => {
    const images = findLeafMerge(database, parse(disk.path).name);
    if (images === undefined || imageFile(folder, images.child) !== disk.path) return [];
    return canMergeLive(images.parent) && canMergeLive(images.child)
      ? [{ ...images, waits: disk.waitsForSpace() }]
      : [];
  });
  const isLeaf = ({ child }: Merge): boolean => leaves.some((leaf) => leaf.child.uuid === child);
  return {
    merges: merges.filter((merge) => !isLeaf(merge)),
    leaves: leaves.filter(
      (leaf) => !leaf.waits && hasGrown(folder, leaf) && mayGetOverlay(database, leaf, merges),
    ),
  };
}

/** The parent of a merge that was begun before. That merge may have leaked clusters in it. */
export function findInterruptedParent(database: CatalogReader, merge: Merge): Image | undefined {
  return hasMerge(database, merge) ? findMergeable(database, merge)?.parent : undefined;
}

/** Whether parent and child may hold enough data twice to justify a merge. */
function hasGrown(folder: string, { parent, child }: MergeImages): boolean {
  const wanted = child.virtualSize / sizeParts > minimum ? child.virtualSize / sizeParts : minimum;
  return [child, parent].every((image) => (allocatedSize(imageFile(folder, image)) ?? 0n) > wanted);
}

/**
 * Whether the leaf may get an overlay. While another merge of the chain is waiting, each pass would make the chain
 * longer.
 */
function mayGetOverlay(database: CatalogReader, { child }: MergeImages, merges: readonly Merge[]): boolean {
  const chain = listChain(database, child);
  const [, parent, grandparent] = chain;
  const isWaiting = canMergeLive(grandparent) && merges.some((merge) => merge.child === parent?.uuid);
  return !isWaiting && chain.length < depthLimit;
}

/** Whether an image of this format can be merged below a running disk. */
function canMergeLive(image: Image | undefined): boolean {
  return image !== undefined && formatDriver(image.format).mergeIntoParent !== undefined;
}
