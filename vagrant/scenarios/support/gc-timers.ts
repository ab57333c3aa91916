/** The timers of garbage collection. Their passes would take the merges that a scenario counts. */
import type { Stage } from '../scenario.ts';
import type { Host } from './host.ts';

/** Whether the hosts collect garbage by themselves. */
export async function collectByThemselves(hosts: readonly Host[], wanted: boolean): Promise<void> {
  await Promise.all(
    hosts.map((host) => host.exec(['systemctl', wanted ? 'start' : 'stop', 'gfs2-sr-gc.timer'])),
  );
}

/** Stops the timers until the scenario ends. */
export async function stopGcTimers({ hosts, afterwards }: Stage): Promise<void> {
  await collectByThemselves(hosts, false);
  afterwards(() => collectByThemselves(hosts, true));
}
