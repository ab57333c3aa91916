/** The memory for the tables of images. All written disks of a host share one budget. QEMU alone would take 32 MiB for each image. */
import { renameSync, writeFileSync } from 'node:fs';
import { totalmem } from 'node:os';
import { readText } from '../../src/proc.ts';
import { processPaths } from './paths.ts';

const [KiB, MiB, GiB] = [2 ** 10, 2 ** 20, 2 ** 30];

/** The facts that decide about the cache of one disk. */
export interface CacheShare {
  /** Bytes of the disk. */
  readonly size: number;
  /** The number of its images. */
  readonly depth: number;
  /** The part of its wanted cache that it gets: 1, 1/2, 1/4 and so on. */
  readonly part: number;
}

/** Bytes for a disk that is only read, outside of the budget. A backup reads each table once. */
export const cacheOfReader = 8 * MiB;

/** The bytes for all written disks of a host. */
export function cacheBudget(memory = totalmem()): number {
  return Math.min(memory / 8, 2 * GiB);
}

/** The bytes for all images of a disk. QEMU takes only what is used. */
export function cacheOf({ size, depth, part }: CacheShare): number {
  // An entry of 16 bytes covers a cluster of 128 KiB.
  const tables = Math.max(size / 8192, 128 * KiB);
  // Two images get all their tables. Further ones mostly have few, but QEMU takes about 1 MiB for each of them anyway.
  const forChain = Math.max(2 * tables, 64 * MiB) - Math.min(Math.max(depth - 2, 0) * 1.25, 48) * MiB;
  // QEMU searches the whole cache at each miss, so a larger one would be slow.
  const wanted = Math.min(tables * depth, forChain, 256 * MiB);
  return Math.max(wanted * part, depth * 32 * KiB);
}

/** The part that all disks get. It changes in large steps, because each change empties their caches. */
export function partFor(disks: readonly CacheShare[], budget: number): number {
  const wanted = disks.reduce((sum, disk) => sum + cacheOf({ ...disk, part: 1 }), 0);
  return wanted <= budget ? 1 : 2 ** -Math.ceil(Math.log2(wanted / budget));
}

/** Undefined for a disk that is only read, and for the process of an earlier version. */
export function readShare(key: string): CacheShare | undefined {
  const text = readText(processPaths(key).caches);
  return text === undefined ? undefined : (JSON.parse(text) as CacheShare);
}

/** The caller holds the disk's state. */
export function writeShare(key: string, share: CacheShare): void {
  const { caches } = processPaths(key);
  writeFileSync(`${caches}.new`, JSON.stringify(share), { mode: 0o600 });
  renameSync(`${caches}.new`, caches);
}
