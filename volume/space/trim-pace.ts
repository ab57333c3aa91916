/**
 * Slows down discards in favour of guests, because an array that is busy with discards may answer all requests late.
 * The latency of this host's reads and writes is measured with and without discards.
 */

/** The read and write statistics of a block device. */
export interface Statistics {
  readonly requests: number;
  /** The total time of these requests. */
  readonly milliseconds: number;
  /** Requests in progress. */
  readonly underWay: number;
}

/** Latencies up to this number of milliseconds do not disturb guests. */
const unnoticed = 10;
/** Above this latency in milliseconds, the storage is too busy for discards. */
const overloaded = 100;
/** The limits of the pause after a step that has slowed down guests, in milliseconds. */
const shortestPause = 1_000;
const longestPause = 60_000;

/**
 * Calculates the average latency between two statistics, in milliseconds. Undefined if there were no requests, and
 * infinite if none was answered.
 */
export function latency(before: Statistics, after: Statistics): number | undefined {
  const requests = after.requests - before.requests;
  if (requests > 0) return (after.milliseconds - before.milliseconds) / requests;
  return after.underWay > 0 ? Number.POSITIVE_INFINITY : undefined;
}

/** The times of a step, in milliseconds. */
export interface Step {
  readonly took: number;
  /** The latency during the step, and during the pause before it. */
  readonly during: number | undefined;
  readonly before: number | undefined;
}

/**
 * Calculates the pause after a step, in milliseconds. It is at least as long as the step. After steps that slow down
 * guests, it doubles each time.
 *
 * @param last the pause before the step.
 */
export function pauseAfter({ took, during = 0, before = 0 }: Step, last: number): number {
  const isFelt = during > Math.max(unnoticed, 2 * before);
  const pause = isFelt ? Math.max(2 * last, shortestPause) : last / 2;
  return Math.max(took, Math.min(pause, longestPause));
}

/** Whether the storage is too busy for discards. */
export function isOverloaded(now: number | undefined): boolean {
  return now !== undefined && now > overloaded;
}
