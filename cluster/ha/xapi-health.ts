/** Restarts a xapi that has died or hangs. If that does not help on the coordinator, another host gets its role. VMs keep running. */

import { log } from '../../src/posix/log.ts';
import { rest } from '../../src/wait.ts';
import type { HighAvailability } from './index.ts';

export interface XapiService {
  /** Milliseconds between two checks. */
  readonly interval: number;
  /** Waits for a xapi that is starting. Rejects if the check itself cannot run. */
  isHealthy(): Promise<boolean>;
  /** Answers whether all processes of xapi have ended. */
  stop(): Promise<boolean>;
  start(): Promise<void>;
}

export async function followXapi(
  { replica, election }: HighAvailability,
  xapi: XapiService,
  reset: (why: string) => void,
  signal: AbortSignal,
): Promise<void> {
  const isWatched = (): boolean => !signal.aborted && replica.own?.phase === 'armed' && replica.own.isStarted;
  let failures = 0;
  while (!signal.aborted) {
    await rest(xapi.interval, signal);
    try {
      failures = isWatched() && !(await xapi.isHealthy()) && isWatched() ? failures + 1 : 0;
      // The pauses between restarts double, so that a slow xapi can finish its start.
      if (!Number.isInteger(Math.log2(failures))) continue;
      log('warning', 'xapi does not answer, and is restarted');
      const hasEnded = await xapi.stop();
      if (failures > 1 && election.isCoordinator && replica.others.some(({ phase }) => phase === 'armed')) {
        if (hasEnded) election.resign();
        else reset("Its xapi hangs and cannot be stopped, but has the coordinator's role");
      }
      await xapi.start();
    } catch (error) {
      log('warning', `xapi could not be checked or restarted: ${(error as Error).message}`);
    }
  }
}
