import { setTimeout as sleep } from 'node:timers/promises';

const tick = 100;

/**
 * Waits until this process has had some milliseconds to run. On a busy host, that takes longer than by the
 * clock. If another process has not answered by then, a busy processor is not the reason. The timer does not
 * keep Node running.
 *
 * @throws AbortError when `signal` ends the wait.
 */
export async function sleepAwake(milliseconds: number, signal?: AbortSignal): Promise<void> {
  for (let left = milliseconds; left > 0; left -= tick) {
    await sleep(Math.min(left, tick), undefined, { ref: false, signal });
  }
}
