/** The cluster below a shared SR: corosync, dlm and fencing of this host. */
import { PluginError } from '../src/smapi/errors.ts';
import { askCorosync, type Corosync } from './corosync.ts';
import { dlmDaemon, isGoingOn } from './dlm.ts';
import { fencesByStorage } from './fencing.ts';
import { readGuardedLuns } from './guard/guarded-luns.ts';
import { collectLockspaceFacts, lockspaceNodes, waitSentence } from './lockspaces.ts';
import { checkRequirements, collectFacts } from './requirements.ts';
import type { ScsiDisk } from './reservations/index.ts';

export { isGoingOn } from './dlm.ts';
export { listLunUsers, takeTurnOnLun } from './lun-users.ts';

/** A host of the cluster. */
export interface ClusterMember {
  /** Its number in corosync. */
  readonly nodeId: number;
  readonly name: string;
  /** Whether it is online. */
  readonly online: boolean;
}

/** The cluster as this host sees it. */
export interface ClusterStatus {
  /** The cluster's name: the part before the colon in a gfs2's lock table. */
  readonly name: string;
  /** This host's number in corosync. */
  readonly nodeId: number;
  readonly quorate: boolean;
  /** Every configured host by its number, including this one. */
  readonly members: readonly ClusterMember[];
}

/**
 * Checks that a gfs2 may be made or mounted here: corosync runs and is quorate, dlm_controld runs and
 * follows this cluster, fencing is configured for every other host and armed. Answers within seconds, also
 * when a daemon hangs.
 *
 * @throws PluginError naming the one thing to fix: `ClusterNotRunning`, `ClusterNotQuorate`,
 *   `DlmNotRunning`, `DlmOfAnotherCluster`, `FencingDisabled`, `FencingNotConfigured`, `FenceAgentMissing`,
 *   `FencingNotLoaded`, `LeftoverLockspace`, `DaemonSilent` for a daemon that does not answer, or `CommandFailed`
 *   for a tool that is not installed.
 */
export async function requireCluster(): Promise<ClusterStatus> {
  const corosync = checkRequirements(await collectFacts());
  return {
    name: corosync.clusterName,
    nodeId: corosync.nodeId,
    quorate: corosync.quorate,
    members: membersOf(corosync),
  };
}

/**
 * The hosts of the cluster that have a dlm lockspace or are joining it. For the lockspace of a gfs2, these are the hosts that
 * have it mounted. Does not join the lockspace.
 *
 * @param lockspace its name: the part after the colon in a gfs2's lock table.
 * @throws PluginError `ClusterNotRunning`, or `DaemonSilent` when corosync does not answer.
 */
export async function lockspaceMembers(lockspace: string): Promise<readonly ClusterMember[]> {
  const [nodes, corosync] = await Promise.all([lockspaceNodes(lockspace), askCorosync()]);
  const members = corosync === undefined ? [] : membersOf(corosync);
  return nodes.map(
    (id) => members.find(({ nodeId }) => nodeId === id) ?? { nodeId: id, name: `node ${id}`, online: true },
  );
}

/**
 * The reason why a lockspace of this host waits, as a sentence, for example the fencing of a host. Undefined if it does not
 * wait, or if this host does not have it. Touches no filesystem, and answers within seconds.
 *
 * @param lockspace its name: the part after the colon in a gfs2's lock table.
 */
export async function lockspaceWait(lockspace: string): Promise<string | undefined> {
  // Usually this answers, because questions to daemons take more time than the rest of a call.
  if (isGoingOn(lockspace) && dlmDaemon() !== undefined) return undefined;
  return waitSentence(await collectLockspaceFacts(lockspace));
}

/**
 * Prepares dlm for the first lockspace of this host, before its gfs2 is mounted. It may have to wait until connections to lost hosts
 * have ended.
 *
 * @throws PluginError `DlmPortBusy`.
 */
export async function prepareLockspace(): Promise<void> {
  const { freeDlmPort } = await import('./dlm-port.ts');
  await freeDlmPort();
}

/**
 * Registers this host on a LUN before it mounts the gfs2 there, so that other hosts can fence it. Does nothing if
 * other devices fence the hosts.
 *
 * @param scsiId the LUN's SCSI id. This host's kernel has paths to it.
 * @throws PluginError with the reason why the LUN cannot be guarded.
 */
export async function guardLun(scsiId: string): Promise<void> {
  if (!fencesByStorage()) return;
  const { askMonitor } = await import('./guard/requests.ts');
  // The fence of a lost host takes three minutes if the array can forget it.
  await askMonitor({ call: 'guard', scsiId }, 270_000);
}

/**
 * The device from which a guarded LUN must be mounted. The monitor suspends it while this host may be fenced.
 *
 * @param device with all of the LUN.
 */
export async function guardedDevice(scsiId: string, device: string): Promise<string> {
  if (!fencesByStorage()) return device;
  const { createSuspendable } = await import('./guard/suspendable-device.ts');
  return await createSuspendable(scsiId, device);
}

/** Grows that device after the LUN has grown. */
export async function growGuardedDevice(scsiId: string): Promise<void> {
  const { growSuspendable } = await import('./guard/suspendable-device.ts');
  await growSuspendable(scsiId);
}

/** Releases a guarded LUN after the unmount, and before the last path is removed. Does nothing for other LUNs. */
export async function releaseLun(scsiId: string): Promise<void> {
  const { removeSuspendable } = await import('./guard/suspendable-device.ts');
  await removeSuspendable(scsiId);
  if (!readGuardedLuns().has(scsiId)) return;
  const { askMonitor } = await import('./guard/requests.ts');
  await askMonitor({ call: 'release', scsiId }, 30_000);
}

/**
 * Keeps hosts of other clusters from writing to a LUN until the result is disposed of.
 *
 * @param devices all paths that this host's kernel has to the LUN.
 * @throws PluginError `SRInUse` if hosts use the LUN now.
 */
export async function takeLunOver(
  scsiId: string,
  devices: readonly string[],
  { name, nodeId }: ClusterStatus,
): Promise<AsyncDisposable> {
  const { KernelPath } = await import('./reservations/index.ts');
  const { keyOf } = await import('./reservations/keys.ts');
  const { takeOver } = await import('./reservations/take-over.ts');
  await using opened = new AsyncDisposableStack();
  const paths = devices.map((device) =>
    opened.adopt(new KernelPath(device, device, scsiId), (path) => path.close()),
  );
  try {
    opened.use(await takeOver(paths, keyOf(name, nodeId)));
  } catch (error) {
    // No host was registered there.
    if (!(error instanceof PluginError && error.name === 'ReservationsUnsupported')) throw error;
  }
  return opened.move();
}

/**
 * Reads a SCSI disk of this host without the kernel's cache, and without waiting for a disk that hangs.
 *
 * @param device such as `/dev/sdb`.
 */
export async function readScsiDisk<Result>(
  device: string,
  body: (disk: ScsiDisk) => Promise<Result>,
): Promise<Result> {
  const { withDisk } = await import('./reservations/index.ts');
  return await withDisk(device, body);
}

/** Removes the other hosts' registrations from a LUN when its SR is destroyed. This host's own stays until {@link releaseLun}. */
export async function clearLun(scsiId: string): Promise<void> {
  if (!readGuardedLuns().has(scsiId)) return;
  const { askMonitor } = await import('./guard/requests.ts');
  await askMonitor({ call: 'clear', scsiId }, 30_000);
}

function membersOf({ members }: Corosync): readonly ClusterMember[] {
  return members.map(({ nodeId, name, online }) => ({ nodeId, name, online }));
}
