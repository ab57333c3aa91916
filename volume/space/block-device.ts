/** Reads data about the block device of an SR from sysfs, without access to the device. */
import { existsSync, readFileSync } from 'node:fs';
import { hostPaths } from '../../src/host-paths.ts';
import type { Statistics } from './trim-pace.ts';

/** A disk, a partition or a multipath device. */
export interface BlockDevice {
  /** Bytes. */
  readonly size: bigint;
  /** Whether it supports discards. */
  readonly discards: boolean;
  /** Reads its statistics. */
  readonly readStatistics: () => Statistics;
}

/**
 * @param numbers the device numbers, such as `8:16`.
 * @returns undefined if there is no block device, for example below a tmpfs.
 */
export function findBlockDevice(numbers: string): BlockDevice | undefined {
  const folder = `${hostPaths.sys}/dev/block/${numbers}`;
  if (!existsSync(`${folder}/stat`)) return undefined;
  // A partition has the queue of its disk.
  const queue = existsSync(`${folder}/queue`) ? `${folder}/queue` : `${folder}/../queue`;
  return {
    size: BigInt(readFileSync(`${folder}/size`, 'utf8').trim()) * 512n,
    discards: readFileSync(`${queue}/discard_max_bytes`, 'utf8').trim() !== '0',
    readStatistics: () => {
      // Documentation/block/stat: four fields for reads, four for writes, and then the requests in progress.
      const [reads = 0, , , reading = 0, writes = 0, , , writing = 0, underWay = 0] = readFileSync(
        `${folder}/stat`,
        'utf8',
      )
        .trim()
        .split(/\s+/)
        .map(Number);
      return { requests: reads + writes, milliseconds: reading + writing, underWay };
    },
  };
}
