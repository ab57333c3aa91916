import type { GuardedLun } from '../../cluster/guard/requests.ts';
import {
  type ClusterState,
  clusterState,
  type DaemonState,
  type LockspaceState,
} from '../../cluster/status.ts';
import { readFlags } from '../command/options.ts';
import { linesFor } from '../text/sentences.ts';
import { type Column, formatTable } from '../text/table.ts';
import type { Terminal } from '../text/terminal.ts';

type Member = NonNullable<ClusterState['members']>[number];

/** `gfs2-sr cluster status` */
export async function status(args: readonly string[], terminal: Terminal): Promise<void> {
  const flags = readFlags(args, ['json']);
  const state = await clusterState();
  if (flags.has('json')) terminal.print(JSON.stringify(state));
  else for (const line of describeCluster(state, terminal)) terminal.print(line);
}

/** Formats the state for users. */
export function describeCluster(state: ClusterState, terminal: Terminal): readonly string[] {
  const { members = [], lockspaces, guardedLuns, mounts, problem } = state;
  const nameOf = (id: number): string => members.find(({ nodeId }) => nodeId === id)?.name ?? `node ${id}`;
  const memberColumns: readonly Column<Member>[] = [
    { title: 'HOST', value: ({ name }) => name, shrinks: 'text' },
    { title: 'NODE', value: ({ nodeId }) => String(nodeId), align: 'right' },
    {
      title: 'STATE',
      value: (member) => describeMember(member, state),
      style: ({ online, links }) => (online ? (links.includes(false) ? 'warning' : 'good') : 'bad'),
    },
  ];
  const lockspaceColumns: readonly Column<LockspaceState>[] = [
    { title: 'LOCKSPACE', value: ({ name }) => name },
    { title: 'HOSTS', value: (lockspace) => lockspace.members.map(nameOf).join(', ') },
  ];
  const lunColumns: readonly Column<GuardedLun>[] = [
    { title: 'GUARDED LUN', value: ({ scsiId }) => scsiId },
    { title: 'STATE', value: (lun) => lun.state, style: (lun) => (lun.state === 'well' ? 'good' : 'bad') },
  ];
  return [
    `Cluster ${clusterLine(state)}; corosync ${inWords(state.corosync)}, dlm ${inWords(state.dlm)}.`,
    ...(members.length === 0 ? [] : ['', ...formatTable(memberColumns, members, terminal)]),
    ...(lockspaces.length === 0 ? [] : ['', ...formatTable(lockspaceColumns, lockspaces, terminal)]),
    ...lockspaces.flatMap(({ name, waitsFor }) => (waitsFor === undefined ? [] : [`${name}: ${waitsFor}`])),
    ...(guardedLuns.length === 0 ? [] : ['', ...formatTable(lunColumns, guardedLuns, terminal)]),
    ...guardedLuns.flatMap(({ scsiId, why }) =>
      why === undefined ? [] : linesFor(terminal, `${scsiId}: ${why}`),
    ),
    ...(members.length + lockspaces.length === 0 ? [] : ['']),
    ...[...(state.waits ?? []), ...warningsOf(guardedLuns), ...(state.ha?.problems ?? [])].flatMap(
      (sentence) => linesFor(terminal, sentence),
    ),
    ...mounts.map((mount) => `gfs2 is mounted at ${mount}.`),
    ...linesFor(
      terminal,
      problem === undefined
        ? 'Shared SRs can be attached on this host.'
        : `No shared SR can be attached on this host. ${problem}`,
    ),
  ];
}

function warningsOf(luns: readonly GuardedLun[]): readonly string[] {
  return luns
    .filter(({ forgets }) => forgets)
    .map(
      ({ scsiId }) =>
        `The array does not keep the registrations of the LUN ${scsiId} through a restart (APTPL). So the locks of a lost host are free only after up to 155 s. Switch that on at the array.`,
    );
}

/** A summary of the cluster. */
export function clusterLine({ name, setUp, quorate, members = [], ha }: ClusterState): string {
  if (name === undefined) return setUp ? 'set up here, but not running' : 'not set up on this host';
  const online = members.filter((member) => member.online).length;
  return `${name}: ${quorate ? 'quorate' : 'NOT QUORATE'}, ${online} of ${members.length} hosts online${ha === undefined ? '' : ', high availability on'}`;
}

function describeMember({ nodeId, online, links }: Member, state: ClusterState): string {
  const lost = links.flatMap((connected, link) => (connected ? [] : [link]));
  return [
    online ? 'online' : 'OFFLINE',
    ...(nodeId === state.nodeId ? ['this host'] : []),
    ...(online && lost.length > 0 ? [`link ${lost.join(' and ')} not connected`] : []),
  ].join(', ');
}

function inWords(daemon: DaemonState): string {
  return {
    running: 'runs',
    stopped: 'does not run',
    silent: 'DOES NOT ANSWER',
    missing: 'is not installed',
  }[daemon];
}
