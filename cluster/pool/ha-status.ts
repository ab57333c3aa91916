/** Judges the high availability of a pool from the answers of xapi and the hosts. */
import { stackName } from '../ha/stack.ts';
import type { HostCalls } from './host-calls.ts';
import type { Pool, PoolHost } from './pool.ts';
import type { SharedSr } from './shared-srs.ts';

export interface HaStatus {
  readonly enabled: boolean;
  /** How many more hosts the cluster can lose and keep its quorum. */
  readonly survives: number;
  /** For how many lost hosts xapi has memory to restart the protected VMs. Only while HA is on. */
  readonly planned?: number;
  /** An SR that can be the heartbeat SR. Only while HA is off. */
  readonly heartbeatSr?: string;
  /** Sentences with a fix: the reasons why HA cannot be enabled, or its problems while it is on. */
  readonly problems: readonly string[];
}

/** The answers of the hosts that have answered. */
type Answers = ReadonlyMap<PoolHost, HostCalls['status']>;

/** Undefined while another cluster stack runs HA. */
export function judgeHa(
  pool: Pool,
  answers: Answers,
  srs: readonly SharedSr[] | Error,
): HaStatus | undefined {
  const { ha, hosts } = pool;
  const online = [...answers.values()].filter(({ cluster }) => cluster.quorate).length;
  const survives = lossesSurvived(hosts.length, online);
  if (ha === undefined) {
    const sr =
      srs instanceof Error
        ? undefined
        : srs.find((each) => each.isFenced && each.hosts.length === hosts.length);
    const problems = hosts.flatMap((host) => findObstacle(pool, host, answers.get(host)) ?? []);
    if (sr !== undefined) return { enabled: false, survives, heartbeatSr: sr.uuid, problems };
    const noSr =
      srs instanceof Error
        ? `The SRs are unknown: ${srs.message}`
        : 'No gfs2 SR on a LUN is attached on all hosts; see xe sr-create and xe pbd-plug.';
    return { enabled: false, survives, problems: [...problems, noSr] };
  }
  if (ha.stack !== stackName) return undefined;
  const problems = [...answers].flatMap(([{ label }, { cluster }]) =>
    (cluster.ha?.problems ?? ['High availability does not run here; run: xe-toolstack-restart']).map(
      (problem) => `${label}: ${problem}`,
    ),
  );
  const most = lossesSurvived(hosts.length, hosts.length);
  if (ha.tolerated > most)
    problems.push(
      `xapi plans for ${ha.tolerated} lost hosts, but the cluster survives only ${most}; run: xe pool-param-set uuid=${pool.uuid} ha-host-failures-to-tolerate=${most}`,
    );
  return { enabled: true, survives, planned: ha.planned, problems };
}

/** A cluster needs a majority of its hosts, except that one of two hosts is enough. */
function lossesSurvived(hosts: number, online: number): number {
  return Math.max(0, online - (hosts === 2 ? 1 : Math.floor(hosts / 2) + 1));
}

function findObstacle(
  pool: Pool,
  { label, ref }: PoolHost,
  answer: HostCalls['status'] | undefined,
): string | undefined {
  if (answer === undefined)
    return `${label} does not answer; start it if it is off, or repeat the command if it is busy.`;
  const { stack, hasWatchdog, cluster } = answer;
  if (stack === undefined) return `${label} has an older gfs2-iscsi-sr; upgrade it.`;
  if (!stack.isSelected || (stack.needsRestart && ref === pool.coordinator))
    return `xapi on ${label} would use xhad instead of the cluster; run: gfs2-sr pool enable`;
  if (hasWatchdog !== true) return `${label} has no watchdog; see gfs2-sr preflight there.`;
  return cluster.quorate ? undefined : `${label} has no quorum; see gfs2-sr cluster status there.`;
}
