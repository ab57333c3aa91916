/** The cluster's part of the overview. */
import { existsSync } from 'node:fs';
import type { CorosyncMember } from '../../cluster/corosync.ts';
import { hostFiles } from '../../cluster/host-files.ts';
import type { ClusterState } from '../../cluster/status.ts';
import { sleepAwake } from '../../src/awake.ts';
import { logOf } from '../../src/systemd/logs.ts';
import type { Problem } from '../problems/index.ts';

/**
 * The cluster's state; `none` if this host needs no cluster, and `silent` if its daemons did not answer in
 * time.
 */
export type FoundCluster = ClusterState | 'none' | 'silent';

/**
 * @param isNeeded whether this host has shared SRs.
 * @param timeout milliseconds for the cluster's daemons.
 */
export async function findCluster(isNeeded: boolean, timeout: number): Promise<FoundCluster> {
  if (!isNeeded && !existsSync(hostFiles.corosyncKey)) return 'none';
  const { clusterState } = await import('../../cluster/status.ts');
  return await Promise.race([clusterState(), sleepAwake(timeout).then(() => 'silent' as const)]);
}

/** The problems of the cluster. */
export function clusterProblems(cluster: FoundCluster): readonly Problem[] {
  if (cluster === 'none') return [];
  if (cluster === 'silent') {
    const sentence = `The cluster's daemons do not answer; see ${logOf('corosync', 'dlm')}, and reset this host if it stays so.`;
    return [{ kind: 'cluster', sentence }];
  }
  const { problem, guardedLuns, members = [] } = cluster;
  if (problem !== undefined) {
    return [{ kind: 'cluster', sentence: `No shared SR can be attached on this host. ${problem}` }];
  }
  const unguarded = guardedLuns.flatMap(({ state, scsiId, why }): readonly Problem[] =>
    state === 'well' || why === undefined
      ? []
      : [
          {
            kind: 'cluster',
            sentence: `The LUN ${scsiId} ${['held', 'replaced'].includes(state) ? 'takes no writes' : 'is not guarded against lost hosts'}: ${why}`,
          },
        ],
  );
  const ofHa = (cluster.ha?.problems ?? []).map((sentence): Problem => ({ kind: 'ha', sentence }));
  return [...unguarded, ...ofHa, ...members.flatMap(memberProblems)];
}

function memberProblems({ name, online, links }: CorosyncMember): readonly Problem[] {
  if (!online) {
    const sentence = `The cluster does not see ${name}; start that host, or run gfs2-sr cluster start there.`;
    return [{ kind: 'hosts', sentence }];
  }
  const lost = links.flatMap((connected, link) => (connected ? [] : [link]));
  if (lost.length === 0) return [];
  const sentence = `The cluster reaches ${name} by some of its networks only: link ${lost.join(' and ')} is not connected; see cables, switches and addresses there.`;
  return [{ kind: 'paths', sentence }];
}
