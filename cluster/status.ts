/** The state of the cluster, as this host sees it. */

import { existsSync } from 'node:fs';
import { hasCommand } from '../src/commands/find-command.ts';
import { messageOf } from '../src/text/error-message.ts';
import { askCorosync, type CorosyncMember } from './corosync.ts';
import { askDlm, isDlmHeld, kernelClusterName, kernelLockspaces, listLockspaces } from './dlm.ts';
import { readFencing } from './fencing.ts';
import { clusterFilesystems } from './filesystems.ts';
import { readGuardedLuns } from './guard/guarded-luns.ts';
import { askMonitor, type GuardedLun } from './guard/requests.ts';
import { askHaStatus, type LocalHaStatus } from './ha-status.ts';
import { hostFiles } from './host-files.ts';
import { collectLockspaceFacts, waitSentence } from './lockspaces.ts';
import { checkRequirements } from './requirements.ts';

/** A lockspace of this host. */
export interface LockspaceState {
  readonly name: string;
  /** The numbers of the hosts in it. */
  readonly members: readonly number[];
  /** The reason why it waits, as a sentence. */
  readonly waitsFor?: string;
}

/** The state of a daemon. `missing` means that its tools are not installed. */
export type DaemonState = 'running' | 'stopped' | 'silent' | 'missing';

/** The state of the cluster, for people and programs. */
export interface ClusterState {
  readonly setUp: boolean;
  readonly corosync: DaemonState;
  readonly dlm: DaemonState;
  /** The following parts are set if corosync answers. */
  readonly name?: string;
  readonly nodeId?: number;
  readonly quorate?: boolean;
  readonly members?: readonly CorosyncMember[];
  readonly lockspaces: readonly LockspaceState[];
  /** The registrations of this host on the LUNs of its SRs. Empty if other devices fence. */
  readonly guardedLuns: readonly GuardedLun[];
  /** What the cluster waits for, in sentences. */
  readonly waits?: readonly string[];
  /** Mount points of clustered gfs2 filesystems. */
  readonly mounts: readonly string[];
  /** Set while high availability is on. */
  readonly ha?: LocalHaStatus;
  /** Why no SR can be attached here, as a sentence. */
  readonly problem?: string;
}

/** Milliseconds. */
const monitorTimeout = 10_000;

/** Collects the state of the cluster within seconds, also if daemons hang. */
export async function clusterState(): Promise<ClusterState> {
  // The monitor comes first, because the start of the tools can use up its timeout on a busy host.
  const [guardedLuns, waits] = await Promise.allSettled([
    askForLuns(),
    askMonitor({ call: 'waits' }, monitorTimeout),
  ]);
  const [corosync, dlm, fencing, lockspaces] = await Promise.allSettled([
    askCorosync(),
    askDlm(),
    readFencing(),
    listLockspaces(),
  ]);
  const found = corosync.status === 'fulfilled' ? corosync.value : undefined;
  const problem = problemOf(() => {
    if (corosync.status === 'rejected') throw corosync.reason;
    if (dlm.status === 'rejected' && isDlmHeld())
      throw new Error('Its dlm waits until the hosts hear each other again.');
    if (dlm.status === 'rejected') throw dlm.reason;
    if (fencing.status === 'rejected') throw fencing.reason;
    checkRequirements({
      corosync: corosync.value,
      dlm: dlm.value,
      fencing: fencing.value,
      kernelCluster: kernelClusterName(),
      lockspaces: kernelLockspaces(),
    });
  });
  const known = lockspaces.status === 'fulfilled' ? (lockspaces.value ?? []) : [];
  const ha = await askHaStatus(found?.members ?? []).catch(({ message }: Error) => ({
    unproven: [],
    problems: [`The state of high availability is unknown: ${message}`],
  }));
  return {
    setUp: existsSync(hostFiles.corosyncKey),
    corosync: stateOf(corosync, 'corosync-cmapctl'),
    dlm: stateOf(dlm, 'dlm_tool'),
    ...(found === undefined
      ? {}
      : { name: found.clusterName, nodeId: found.nodeId, quorate: found.quorate, members: found.members }),
    lockspaces: await Promise.all(
      known.map(async ({ name, members }) => {
        const waitsFor = waitSentence(await collectLockspaceFacts(name));
        return { name, members, ...(waitsFor === undefined ? {} : { waitsFor }) };
      }),
    ),
    guardedLuns: guardedLuns.status === 'fulfilled' ? guardedLuns.value : [],
    ...(waits.status === 'fulfilled' && waits.value.length > 0 ? { waits: waits.value } : {}),
    mounts: clusterFilesystems().flatMap(({ mountPoints }) => mountPoints),
    ...(ha === undefined ? {} : { ha }),
    ...(problem === undefined ? {} : { problem }),
  };
}

/** Lists the LUNs also if the monitor does not answer, because they are not guarded then. */
async function askForLuns(): Promise<readonly GuardedLun[]> {
  const known = [...readGuardedLuns().keys()];
  if (known.length === 0) return [];
  return await askMonitor({ call: 'list' }, monitorTimeout).catch(({ message }: Error) =>
    known.map((scsiId) => ({ scsiId, state: 'unguarded' as const, why: message })),
  );
}

function problemOf(check: () => void): string | undefined {
  try {
    check();
    return undefined;
  } catch (error) {
    return messageOf(error);
  }
}

function stateOf(answer: PromiseSettledResult<unknown>, tool: string): DaemonState {
  if (answer.status === 'rejected') return hasCommand(tool) ? 'silent' : 'missing';
  return answer.value === undefined ? 'stopped' : 'running';
}
