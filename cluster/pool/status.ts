/** The state of a pool's cluster, as each of its hosts sees it. */

import type { XenApi } from '../../src/xen-api.ts';
import { askCorosync } from '../corosync.ts';
import type { ClusterState } from '../status.ts';
import { hindranceByHa, isEnabled } from './bring-up.ts';
import { type HaStatus, judgeHa } from './ha-status.ts';
import { callHost, type HostCalls } from './host-calls.ts';
import { nodeIds } from './node-ids.ts';
import { type PoolHost, readPool } from './pool.ts';
import { listSharedSrs } from './shared-srs.ts';

/** One host. */
export interface HostStatus {
  readonly name: string;
  readonly nodeId?: number;
  readonly version?: string;
  /** The problem of this host and its fix, as a sentence. */
  readonly problem?: string;
}

/** A pool, and its hosts. */
export interface PoolStatus {
  readonly isEnabled: boolean;
  /** The problem of the whole pool and its fix, as a sentence. */
  readonly problem?: string;
  readonly hosts: readonly HostStatus[];
  /** Undefined without a cluster, or if another cluster stack runs high availability. */
  readonly ha: HaStatus | undefined;
}

/** Milliseconds for a host's answer. xapi itself tries for minutes to reach a host that is off. */
const timeout = 20_000;
/** The same for a host that corosync hears. It may be busy, or wait for its own daemons. */
const onlineTimeout = 90_000;

/** Asks every host. If a host does not answer, that is its problem. */
export async function poolStatus(xapi: XenApi): Promise<PoolStatus> {
  const pool = await readPool(xapi);
  const ids = nodeIds(pool);
  const members = (await askCorosync().catch(() => undefined))?.members ?? [];
  const answers = await Promise.all(
    pool.hosts.map(async (host) => {
      const isOnline = members.some(({ nodeId, online }) => online && nodeId === ids.get(host.uuid));
      const answer = await callHost(xapi.within(isOnline ? onlineTimeout : timeout), host, 'status').catch(
        (error: Error) => error,
      );
      return { host, answer };
    }),
  );
  const answered = new Map(
    answers.flatMap(({ host, answer }) => (answer instanceof Error ? [] : [[host, answer]])),
  );
  const common = mostCommon([...answered.values()].map(({ digest }) => digest));
  const enabled = isEnabled(pool);
  const hindrance = hindranceByHa(pool);
  return {
    isEnabled: enabled,
    ha: enabled
      ? judgeHa(pool, answered, await listSharedSrs(xapi).catch((error: Error) => error))
      : undefined,
    ...(enabled && hindrance !== undefined ? { problem: hindrance } : {}),
    hosts: answers.map(({ host, answer }) => {
      const nodeId = ids.get(host.uuid);
      const problem = problemOf(host, answer, common, enabled);
      return {
        name: host.label,
        ...(nodeId === undefined ? {} : { nodeId }),
        ...(answer instanceof Error ? {} : { version: answer.version }),
        ...(problem === undefined ? {} : { problem }),
      };
    }),
  };
}

function problemOf(
  { label }: PoolHost,
  answer: HostCalls['status'] | Error,
  common: string | undefined,
  enabled: boolean,
): string | undefined {
  if (answer instanceof Error) return answer.message.replace(`${label}: `, '');
  if (!enabled) return undefined;
  if (answer.digest !== common) {
    return 'its configuration or its key is not that of the other hosts, which do not hear it; run: gfs2-sr pool enable';
  }
  return answer.cluster.problem ?? worstLun(answer.cluster);
}

function worstLun({ guardedLuns }: ClusterState): string | undefined {
  const lun = guardedLuns.find(({ state }) => state !== 'well');
  if (lun === undefined) return undefined;
  return `the LUN ${lun.scsiId} ${['held', 'replaced'].includes(lun.state) ? 'takes no writes' : 'is not guarded'}: ${lun.why ?? lun.state}`;
}

function mostCommon(values: readonly string[]): string | undefined {
  const count = (value: string): number => values.filter((other) => other === value).length;
  return [...values].sort((a, b) => count(b) - count(a))[0];
}
