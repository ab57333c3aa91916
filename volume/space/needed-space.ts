import { formatDriver, type HeldPart, listHeld } from '../../formats/index.ts';
import { isPreallocated } from '../../formats/raw/preallocation.ts';
import type { MergeImages } from '../catalog/mergeable.ts';
import { allocatedSize } from '../images/allocation.ts';
import { imageFile } from '../layout/sr-folder.ts';

/** Bytes for tables of images and of the filesystem. */
const margin = 512n << 10n;
/** Tables take at most 1/256 of the data that they describe. */
const tablesPart = 256n;
/** A trimmed part takes 1/8192 of its length in tables. */
const zerosPart = 8192;

/**
 * Calculates the bytes that a merge needs on the storage. Only data that the parent does not hold yet needs space.
 * Other data is overwritten in place.
 *
 * The child's size is an upper limit. So the tables of images are only read if there is little free space.
 *
 * @param free the free bytes. A result up to this value may be too high.
 * @throws as listHeld.
 */
export async function neededSpace(
  folder: string,
  { parent, child }: MergeImages,
  free: bigint,
): Promise<bigint> {
  if (isPreallocated(imageFile(folder, parent))) {
    const lacking = child.virtualSize - (allocatedSize(imageFile(folder, parent)) ?? 0n);
    return withTables(lacking > 0n ? lacking : 0n);
  }
  const most = withTables(allocatedSize(imageFile(folder, child)) ?? 0n);
  if (most <= free) return most;
  const above = await listHeld(child.format, imageFile(folder, child));
  const below = await listHeld(parent.format, imageFile(folder, parent));
  const [data, zeros] = [above.filter(({ isData }) => isData), above.filter(({ isData }) => !isData)];
  const beyond =
    countBeyond(
      data,
      below.filter(({ isData }) => isData),
    ) + Math.ceil(countBeyond(zeros, below) / zerosPart);
  return beyond === 0 ? 0n : withTables(BigInt(beyond));
}

/** Estimates the bytes that a merge frees. The images may be in use. Undefined if only the sizes of their files tell that. */
export function estimateFreed(folder: string, { parent, child }: MergeImages): number | undefined {
  const [above, below] = [imageFile(folder, child), imageFile(folder, parent)];
  if (parent.format !== child.format)
    return isPreallocated(below) ? Number(allocatedSize(above) ?? 0n) : undefined;
  const freed = formatDriver(child.format).estimateFreed?.(above, below);
  return freed === undefined ? undefined : Math.min(freed, Number(allocatedSize(below) ?? 0n));
}

/** The same, but always with an answer. A merge reports the errors of its images itself. */
export function guessFreed(folder: string, images: MergeImages): number {
  try {
    return estimateFreed(folder, images) ?? guessByCatalog(images);
  } catch {
    return 0;
  }
}

/** Does not touch the files. */
export function guessByCatalog({ parent, child }: MergeImages): number {
  return Math.min(Number(parent.physicalSize), Number(child.physicalSize));
}

function withTables(bytes: bigint): bigint {
  return bytes + bytes / tablesPart + margin;
}

/** Counts the bytes of `parts` that are not in `others`. Both lists are sorted and have no overlaps. */
function countBeyond(parts: readonly HeldPart[], others: readonly HeldPart[]): number {
  let beyond = 0;
  let next = 0;
  for (const { start, length } of parts) {
    const end = start + length;
    beyond += length;
    while (next < others.length && endOf(others[next]) <= start) next++;
    for (let index = next; index < others.length; index++) {
      const other = others[index] as HeldPart;
      if (other.start >= end) break;
      beyond -= Math.min(end, endOf(other)) - Math.max(start, other.start);
    }
  }
  return beyond;
}

function endOf(part: HeldPart | undefined): number {
  return part === undefined ? 0 : part.start + part.length;
}
