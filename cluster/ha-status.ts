/** High availability, as this host sees it. */
import { listStaticVdis, statefileReason } from '../src/static-vdis.ts';
import { logOf } from '../src/systemd/logs.ts';
import type { CorosyncMember } from './corosync.ts';
import { askMonitor } from './guard/requests.ts';
import type { HaSummary } from './ha/index.ts';
import { stateFiles } from './ha/state-files.ts';

/** Hosts are named as in the cluster. */
export interface LocalHaStatus {
  readonly coordinator?: string;
  /** Hosts that were lost without a lease. */
  readonly unproven: readonly string[];
  /** Sentences with a fix. */
  readonly problems: readonly string[];
}

/** Milliseconds. */
const timeout = 10_000;

/** Undefined while HA is off. Rejects if the monitor does not answer. */
export async function askHaStatus(members: readonly CorosyncMember[]): Promise<LocalHaStatus | undefined> {
  if (stateFiles.read()?.isOn !== true) return undefined;
  // xapi can also disable HA without telling the cluster. It gives up the statefile in both cases.
  if (!listStaticVdis().some(({ reason }) => reason === statefileReason)) return undefined;
  const summary = await askMonitor({ call: 'ha' }, timeout);
  return summary === null ? undefined : describeHa(summary, members);
}

function describeHa(
  { phase, coordinator, unproven, isXapiSilent }: HaSummary,
  members: readonly CorosyncMember[],
): LocalHaStatus {
  const nameOf = (id: number): string => members.find(({ nodeId }) => nodeId === id)?.name ?? `node ${id}`;
  const problems = unproven.map(
    (id) =>
      `${nameOf(id)} was lost while its high availability was stopped, so its VMs are not restarted. If that host is off, run: gfs2-sr cluster unblock --yes`,
  );
  if (phase === 'down' || phase === 'waiting')
    problems.push(`This host has not joined high availability yet; see ${logOf('gfs2-sr-pool')}.`);
  else if (phase !== 'armed')
    problems.push(
      'High availability was stopped on this host. Reboot it, or run xe pool-ha-disable and xe pool-ha-enable.',
    );
  else if (isXapiSilent)
    problems.push('xapi on this host has not asked for lost hosts for 5 minutes; run: xe-toolstack-restart');
  return {
    ...(coordinator === undefined ? {} : { coordinator: nameOf(coordinator) }),
    unproven: unproven.map(nameOf),
    problems,
  };
}
