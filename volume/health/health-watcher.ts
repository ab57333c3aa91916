/**
 * The thread of health-watch.ts. Most calls end before its first check. So it loads its modules late, because
 * they cost more time than the call.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { workerData } from 'node:worker_threads';
import type { WatcherInput } from './health-watch.ts';

/** The shortest pause before a check in milliseconds. */
const shortestPause = 1_000;
/** The longest pause. It leaves time for a check before the call's deadline. */
const longestPause = 20_000;
/**
 * The pause as a multiple of the last check's duration, or at first of this thread's start. On a busy host, all
 * calls are slow, and early checks would slow them down further.
 */
const pauseFactor = 5;

async function watch({ watched, created }: WatcherInput): Promise<never> {
  for (let begun = created; ;) {
    const took = 1000 * (process.uptime() - begun);
    await sleep(Math.min(Math.max(shortestPause, pauseFactor * took), longestPause));
    const { answerIfUnusable } = await import('./early-answer.ts');
    begun = process.uptime();
    await answerIfUnusable(watched);
  }
}

void watch(workerData as WatcherInput);
