/**
 * Sets of disk blocks as SMAPIv3 defines them, with one bit per block. The highest bit of the first byte is the first
 * block.
 */
import { deflateSync, inflateSync } from 'node:zlib';
import type { ByteRange } from '../images/block-ranges.ts';

/**
 * The size of a block in bytes. xapi-storage-script passes bitmaps on without their granularity. Clients assume this
 * value, because all other SRs of XenServer use it.
 */
export const blockSize = 65_536;

/**
 * The number of blocks that clients read at once, which is one VHD block. Clients need four bytes of a bitmap for
 * this, and fail if there are fewer.
 */
const blocksAtOnce = 32;

/** Creates an empty set for a disk of `size` bytes. */
export function emptySet(size: number): Uint8Array {
  return new Uint8Array(Math.ceil(size / blockSize / 8));
}

/** Adds the blocks that a byte range touches. Ignores blocks beyond the end of the set. */
export function addPart(bitmap: Uint8Array, { start, length }: ByteRange): void {
  if (length <= 0) return;
  const end = Math.ceil((start + length) / blockSize);
  setRange(bitmap, Math.floor(start / blockSize), Math.min(end, bitmap.length * 8));
}

/** Removes the blocks that lie completely within a byte range. */
export function removePart(bitmap: Uint8Array, { start, length }: ByteRange): void {
  const end = Math.floor((start + length) / blockSize);
  setRange(bitmap, Math.ceil(start / blockSize), Math.min(end, bitmap.length * 8), false);
}

/** Adds those blocks of another set that a byte range touches. */
export function addPartOfSet(bitmap: Uint8Array, other: Uint8Array, { start, length }: ByteRange): void {
  const end = Math.min(Math.ceil((start + length) / blockSize), other.length * 8);
  for (let block = Math.floor(start / blockSize); block < end; block++) {
    if (has(other, block)) setRange(bitmap, block, block + 1);
  }
}

/** Adds the blocks of another set. Ignores blocks beyond the end of the first set. */
export function addSet(bitmap: Uint8Array, other: Uint8Array): void {
  const length = Math.min(bitmap.length, other.length);
  for (let at = 0; at < length; at++) bitmap[at] = byteOf(bitmap, at) | byteOf(other, at);
}

/** Returns the union of sets. Their disks may have different sizes. */
export function unite(bitmaps: readonly Uint8Array[]): Uint8Array {
  const united = new Uint8Array(Math.max(0, ...bitmaps.map(({ length }) => length)));
  for (const bitmap of bitmaps) addSet(united, bitmap);
  return united;
}

/**
 * Returns the blocks from `first` up to, but not including, `end`. The new set starts with `first`. Its end is padded
 * to a VHD block, because clients need that.
 */
export function cut(bitmap: Uint8Array, first: number, end: number): Uint8Array {
  const count = Math.max(0, end - first);
  const part = new Uint8Array(Math.ceil(count / blocksAtOnce) * (blocksAtOnce / 8));
  const from = first >> 3;
  const shift = first & 7;
  const length = Math.ceil(count / 8);
  for (let at = 0; at < length; at++) {
    part[at] = (byteOf(bitmap, from + at) << shift) | (byteOf(bitmap, from + at + 1) >> (8 - shift));
  }
  const rest = count & 7;
  if (rest !== 0) part[length - 1] = byteOf(part, length - 1) & (0xff00 >> rest);
  return part;
}

function byteOf(bitmap: Uint8Array, at: number): number {
  return bitmap[at] ?? 0;
}

/** Whether a set has a block. */
export function has(bitmap: Uint8Array, block: number): boolean {
  return (byteOf(bitmap, block >> 3) & (0x80 >> (block & 7))) !== 0;
}

/** Compresses a set for the catalog, with zlib's checksum. */
export function pack(bitmap: Uint8Array): Uint8Array {
  return deflateSync(bitmap);
}

/** @throws Error if the data does not come from {@link pack}. */
export function unpack(packed: Uint8Array): Uint8Array {
  return inflateSync(packed);
}

function setRange(bitmap: Uint8Array, first: number, end: number, isIn = true): void {
  for (let block = first; block < end;) {
    if ((block & 7) === 0 && end - block >= 8) {
      // Fill whole bytes for speed, because a disk of 16 TiB has 268 million blocks.
      const bytes = (end - block) >> 3;
      bitmap.fill(isIn ? 0xff : 0, block >> 3, (block >> 3) + bytes);
      block += bytes * 8;
    } else {
      const [byte, bit] = [byteOf(bitmap, block >> 3), 0x80 >> (block & 7)];
      bitmap[block >> 3] = isIn ? byte | bit : byte & ~bit;
      block++;
    }
  }
}
