/** Interprets the answers of thin-provisioned arrays. */
import type { ResourceCount } from 'node-iscsi-initiator';
import type { Refusal } from '../../src/array-space.ts';

/** Amounts that an array reports for a LUN. */
export interface ReportedSpace {
  readonly available: ResourceCount | undefined;
  readonly used: ResourceCount | undefined;
  /** Bytes of a threshold set, which is the unit of the amounts. */
  readonly setSize: number;
  /** Bytes of the LUN. */
  readonly capacity: number;
}

/**
 * Computes the bytes that an array can still allocate for a LUN. If the whole LUN fits, returns its capacity. Undefined if the array reports
 * no valid amounts.
 *
 * @param isZeroReal whether the array is known to count, so that zeros mean a full pool.
 */
export function spaceLeft(
  { available, used, setSize, capacity }: ReportedSpace,
  isZeroReal = false,
): number | undefined {
  if (available === undefined) return undefined;
  // A LUN with a filesystem uses space. An array that reports no used and no free space may not count, so guests must not be paused.
  if (!isZeroReal && available.sets === 0 && (used === undefined || used.sets === 0)) return undefined;
  const left = available.sets * setSize;
  // A LUN that has all its space needs no more, even if its pool is full.
  const needed = used?.isOwn === true ? capacity - used.sets * setSize : capacity;
  return left >= needed ? capacity : left;
}

/** After a refused write, an array needs this many additional free bytes before writes resume. gfs2 then writes its pending data. */
const enoughAgain = 2 ** 30;

/**
 * Decides whether writes stay suspended after an array has refused one. The array must report more free space than at that time. A fixed limit
 * would not work, because some arrays refuse writes long before they report that they are full.
 *
 * @param free the bytes that the array reports now. Undefined if it does not report them.
 * @returns undefined if writes can resume.
 */
export function updateRefusal({ lowest }: Refusal, free: number | undefined): Refusal | undefined {
  if (free === undefined || lowest === undefined) return { lowest: free ?? lowest };
  return free - lowest >= enoughAgain ? undefined : { lowest: Math.min(free, lowest) };
}

/** The assumed maximum of bytes a second that all hosts write together, and the free bytes at which they pause their disks. */
const fastest = 4 * 2 ** 30;
const headroom = 8 * 2 ** 30;
/** Minimum and maximum milliseconds between two requests to an array. */
const [soonest, latest] = [1_000, 30_000];

/**
 * Computes the milliseconds until the next request to an array: a third of the time in which the hosts could fill it.
 *
 * @param free undefined if the array does not report it.
 */
export function pollInterval(free = Number.POSITIVE_INFINITY): number {
  return Math.min(Math.max(((free - headroom) / fastest / 3) * 1_000, soonest), latest);
}
