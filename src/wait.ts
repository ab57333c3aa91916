import { setTimeout as sleep } from 'node:timers/promises';

/** How long to wait, and how often to check, in milliseconds. */
export interface Waiting {
  readonly timeout: number;
  readonly every: number;
  /** The first pause, if the wait is often short. The pauses then grow to `every`. */
  readonly atFirst?: number;
  /**
   * For processes that compete for a lock. The pauses vary, so that they do not collide again. The pauses grow
   * beyond `every` if checks are expensive, so that the lock's owner keeps enough processor time.
   */
  readonly isContended?: boolean;
}

/** The pause between contended checks, as a multiple of their processor time. */
const pauseFactor = 20;
/** Milliseconds. With longer pauses, a waiting process would seldom get its turn. */
const longestContended = 250;

/** Checks until the answer is true, and returns false after the timeout. The last check comes after the last pause. */
export async function waitUntil(
  isDone: () => Promise<boolean> | boolean,
  { timeout, every, atFirst = every, isContended = false }: Waiting,
): Promise<boolean> {
  const end = performance.now() + timeout;
  const begun = processorTime();
  for (let checks = 1, pause = atFirst; !(await isDone()); checks++) {
    if (performance.now() >= end) return false;
    await sleep(isContended ? pause * (0.5 + Math.random()) : pause);
    // The average counts, because the kernel adds processor time in steps of several milliseconds.
    const cost = isContended ? (processorTime() - begun) / checks : 0;
    pause = Math.min(pause * 1.4, Math.max(every, Math.min(pauseFactor * cost, longestContended)));
  }
  return true;
}

/** Milliseconds that this thread has computed. */
function processorTime(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1000;
}

/** Sleeps, but ends early and without an error when the signal aborts. */
export async function rest(milliseconds: number, signal: AbortSignal): Promise<void> {
  await sleep(milliseconds, undefined, { signal }).catch(() => {});
}
