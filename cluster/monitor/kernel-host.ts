/** Connects the monitor to its host: to corosync, dlm and the kernel's paths. */

import { existsSync, readFileSync } from 'node:fs';
import { startDetached } from '../../src/commands/detached-process.ts';
import { hostPaths } from '../../src/host-paths.ts';
import { log } from '../../src/posix/log.ts';
import { readText } from '../../src/proc.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { isShuttingDown } from '../../src/systemd/shutdown.ts';
import { defaultToken } from '../configuration.ts';
import { askCorosync } from '../corosync.ts';
import { configuredHosts, tokenOf } from '../corosync-conf.ts';
import { askHeard, askStalls, expectVotes, setConsensus, stopWaiting } from '../corosync-controls.ts';
import { setCorosyncPriorities } from '../corosync-priority.ts';
import { askDlm, dlmDaemon, holdDlm, kernelLockspaces } from '../dlm.ts';
import { outlivesGap } from '../dlm-port.ts';
import { hasPowerFencing } from '../fencing.ts';
import { type Group, joinGroup } from '../group/index.ts';
import { guardedLuns } from '../guard/guarded-luns.ts';
import { resumeIo, suspendIo } from '../guard/suspendable-device.ts';
import { hostFiles } from '../host-files.ts';
import { configurationOf, formRecord, type MembersRecord, readRecord } from '../members/record.ts';
import { tellFenced as sendAlert } from '../pool/alerts.ts';
import { timesOf } from '../witness/times.ts';
import type { ClusterFacts } from './contact.ts';
import { decisionRecord } from './decision-record.ts';
import { admitPaths, leavePaths, pathsTo } from './kernel-paths.ts';
import type { Host } from './monitor.ts';
import { resetHost } from './reset.ts';

/** The functions of the host for the monitor. */
export const kernelHost: Host = {
  // Other settings need a restart of the cluster, and so of the monitor.
  times: timesOf(tokenOf(readText(hostFiles.corosyncConf) ?? '') ?? defaultToken),
  hasPowerFencing: hasPowerFencing(),
  ...{ setConsensus, stopWaiting, askHeard, askStalls, expectVotes, outlivesGap, holdDlm },
  guarded: guardedLuns,
  joinGroup: joinMonitors,
  askCluster,
  pathsTo,
  admitPaths,
  suspendWrites: suspendIo,
  resumeWrites: resumeIo,
  leavePaths,
  // A path that is repaired by hand, or by the reboot of a switch, is back by then.
  storageTimeout: 120_000,
  tellFenced,
  startValidation,
  isUndecided: async () => (await askDlm())?.isUndecided === true,
  mustFence: async (host) =>
    (await askDlm())?.nodes.some(({ nodeId, needsFencing }) => nodeId === host && needsFencing) === true,
  hasLeftoverLocks,
  reset: resetHost,
  record: (account) => void decisionRecord.add(account),
  readRecord,
  adopt,
  reload,
  configuredHosts: () => configuredHosts(readText(hostFiles.corosyncConf) ?? ''),
};

async function joinMonitors(): Promise<Group> {
  // The join itself can make corosync spin.
  setCorosyncPriorities();
  const group = await joinGroup('gfs2-sr:monitors');
  // corosync may have started just before the join.
  setCorosyncPriorities();
  return group;
}

async function adopt(record: MembersRecord): Promise<void> {
  const { setUpCluster, tryOpenPorts } = await import('../control.ts');
  // A leaving host still talks to this one. The list comes again after that host has stopped.
  const leaving = readRecord()?.nodes.flatMap(({ addresses }) => addresses) ?? [];
  await setUpCluster(configurationOf(record, readFileSync(hostFiles.corosyncKey)), formRecord(record));
  await tryOpenPorts((line) => log('info', line), { leaving });
}

async function reload(): Promise<void> {
  const { reloadCorosync } = await import('../control.ts');
  await reloadCorosync();
}

function tellFenced(host: number): void {
  if (!existsSync(hostPaths.xapi)) return;
  void sendAlert(host).catch(({ message }: Error) =>
    log('warning', `xapi was not told of the fence: ${message}`),
  );
}

async function startValidation(group: string): Promise<void> {
  await startDetached('gfs2-sr-validate', [group], { output: process.stderr.fd, inherit: [] });
}

async function hasLeftoverLocks(): Promise<boolean> {
  if (kernelLockspaces().length === 0 || dlmDaemon() !== undefined) return false;
  // Its file may only be unreadable now. A reset would then hit a healthy host.
  if ((await askDlm()) !== undefined) return false;
  // A shutdown ends them.
  return !(await isShuttingDown());
}

async function askCluster(): Promise<ClusterFacts> {
  const corosync = await askCorosync();
  if (corosync === undefined) {
    throw new PluginError(
      'ClusterNotRunning',
      'Corosync does not run on this host; run: gfs2-sr cluster start',
    );
  }
  const { clusterName, nodeId, quorate, twoNode, members, expectedVotes } = corosync;
  const gone = members.every(({ online }) => online) ? [] : await hostsGone();
  return { name: clusterName, nodeId, quorate, twoNode, members, hosts: expectedVotes, gone };
}

/** Asks dlm_controld, because it outlives a monitor. A missing host that it need not fence has stopped dlm, or was fenced. */
async function hostsGone(): Promise<readonly number[]> {
  const dlm = await askDlm().catch(() => undefined);
  return (dlm?.nodes ?? [])
    .filter(
      ({ nodeId, member, needsFencing }) => !member && !needsFencing && !dlm?.startupNodes.includes(nodeId),
    )
    .map(({ nodeId }) => nodeId);
}
