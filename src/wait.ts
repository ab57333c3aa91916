import { setTimeout as sleep } from 'node:timers/promises';

/** How long to wait, and how often to check, in milliseconds. */
export interface Waiting {
  readonly timeout: number;
  readonly every: number;
  /** The first pause, if the wait is often short. The pauses then grow to `every`. */
  readonly atFirst?: number;
  /** Varies the pauses, so that processes that compete for a lock do not collide again. */
  readonly isContended?: boolean;
}

/** Checks until the answer is true, and returns false after the timeout. The last check comes after the last pause. */
export async function waitUntil(
  isDone: () => Promise<boolean> | boolean,
  { timeout, every, atFirst = every, isContended = false }: Waiting,
): Promise<boolean> {
  const end = performance.now() + timeout;
  for (let pause = atFirst; !(await isDone()); pause = Math.min(pause * 1.4, every)) {
    if (performance.now() >= end) return false;
    await sleep(isContended ? pause * (0.5 + Math.random()) : pause);
  }
  return true;
}

/** Sleeps, but ends early and without an error when the signal aborts. */
export async function rest(milliseconds: number, signal: AbortSignal): Promise<void> {
  await sleep(milliseconds, undefined, { signal }).catch(() => {});
}
