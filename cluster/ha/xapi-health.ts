/**
 * Restarts a xapi that has died or hangs. Another host gets the coordinator's role if that does not help, or if the coordinator alone has
 * lost the management network. VMs keep running.
 */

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
  let [failures, isolations] = [0, 0];
  while (!signal.aborted) {
    await rest(xapi.interval, signal);
    try {
      failures = isWatched() && !(await xapi.isHealthy()) && isWatched() ? failures + 1 : 0;
      const hasHeir = (): boolean => replica.others.some(({ phase }) => phase === 'armed');
      // The cluster cannot answer while it waits for a host. The role then stays.
      const isIsolated = isWatched() && hasHeir() && (await election.isUnreachable().catch(() => false));
      isolations = isIsolated && isWatched() ? isolations + 1 : 0;
      // One check is not enough, because the ports of a switch return one after the other.
      if (isolations > 1)
        log('warning', "this host has lost the management network, and gives up the coordinator's role");
      // The pauses between restarts double, so that a slow xapi can finish its start.
      else if (Number.isInteger(Math.log2(failures)))
        log('warning', 'xapi does not answer, and is restarted');
      else continue;
      const hasEnded = await xapi.stop();
      if (Math.max(failures, isolations) > 1 && election.isCoordinator && hasHeir()) {
        if (hasEnded) election.resign();
        else reset("Its xapi cannot be stopped, but has the coordinator's role");
      }
      await xapi.start();
    } catch (error) {
      log('warning', `xapi could not be checked or restarted: ${(error as Error).message}`);
    }
  }
}
