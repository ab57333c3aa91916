/**
 * Keeps the watcher to a tenth of a processor. It runs in real time, and checks most often on a full SR. On a slow host, it would starve the
 * merge that frees space. A late check loses nothing, because writes without space wait in their own process.
 */
import { setTimeout as sleep } from 'node:timers/promises';

const share = 1 / 10;
/** Milliseconds of processor time that the watcher may save up, to pause all disks at once. */
const mostCredit = 1_000;
/** Milliseconds by which one check may be late. */
const longestDelay = 2_000;

/** Two clocks, in milliseconds. */
export interface Times {
  readonly now: number;
  readonly processor: number;
}

/** Makes a function that answers by how many milliseconds the next check must be delayed. */
export function delayCounter(): (times: Times) => number {
  let credit = mostCredit;
  let last: Times | undefined;
  return (times) => {
    const { now, processor } = last ?? times;
    last = times;
    credit += (times.now - now) * share - (times.processor - processor);
    credit = Math.min(Math.max(credit, -longestDelay * share), mostCredit);
    return Math.max(0, -credit / share);
  };
}

const countDelay = delayCounter();

/** Sleeps between two checks, and longer if this process has exceeded its share. */
export async function rest(milliseconds: number): Promise<void> {
  const { user, system } = process.cpuUsage();
  await sleep(milliseconds + countDelay({ now: performance.now(), processor: (user + system) / 1000 }));
}
