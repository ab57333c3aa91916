/** Starts the cluster on this host. */
import { existsSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { PluginError } from '../src/smapi/errors.ts';
import { logOf } from '../src/systemd/logs.ts';
import { unitStates } from '../src/systemd/unit-states.ts';
import { setStartsAtBoot, startUnit } from '../src/systemd/units.ts';
import { askCorosync, type Corosync } from './corosync.ts';
import { setCorosyncPriorities } from './corosync-priority.ts';
import { dlmDaemon, kernelLockspaces } from './dlm.ts';
import { hostFiles } from './host-files.ts';
import { leftoverLockspaces, quorumSentence } from './requirements.ts';
import { forbidStop, monitorUnit } from './stop.ts';

/** The result of a start. */
export interface Started {
  /** The reason why this host still waits, as a sentence. It continues by itself. */
  readonly waitsFor?: string;
}

/**
 * Starts corosync and dlm, and waits some time for the other hosts. From now on, both start at boot.
 * Running services are left alone.
 *
 * The wait comes last, because people interrupt it.
 *
 * @param timeout milliseconds to wait for quorum.
 * @throws PluginError `ClusterNotSetUp`, `LeftoverLockspace`, or what `startUnit` throws.
 */
export async function startCluster(timeout = 15_000): Promise<Started> {
  if (!existsSync(hostFiles.corosyncKey) || !existsSync(hostFiles.corosyncConf)) {
    throw new PluginError(
      'ClusterNotSetUp',
      'This host is in no cluster yet; run: gfs2-sr cluster create, or join; in a pool: gfs2-sr pool enable',
    );
  }
  await refuseLeftovers();
  await forbidStop();
  await startDaemons();
  await setStartsAtBoot(['corosync.service', monitorUnit, 'dlm.service'], true);
  // The monitor comes last, because its high priority delays all other steps on a busy host. dlm repeats a fence until it answers.
  await startUnit(monitorUnit);
  const waitsFor = await waitForQuorum(timeout);
  return waitsFor === undefined ? {} : { waitsFor };
}

/**
 * The other hosts fence a host that runs corosync for 30 s without dlm. So both jobs are queued at once, and systemd runs them
 * however slow this process is.
 */
async function startDaemons(): Promise<void> {
  const queued = startUnit('dlm.service').catch(() => {});
  await startUnit('corosync.service');
  setCorosyncPriorities();
  await queued;
  // The first job fails if systemd still remembers failures of corosync. This one reports errors.
  await startUnit('dlm.service');
}

async function refuseLeftovers(): Promise<void> {
  const dlm = (await unitStates(['dlm.service'])).get('dlm.service')?.active;
  if (dlm === 'active' || dlm === 'activating' || dlm === 'reloading') return;
  const lockspaces = kernelLockspaces();
  const daemon = dlmDaemon();
  if (lockspaces.length > 0) throw leftoverLockspaces(lockspaces);
  if (daemon !== undefined) {
    throw new PluginError(
      'LeftoverDaemon',
      `A dlm_controld that systemd no longer knows still runs as process ${daemon.pid}. Stop it, and try again.`,
    );
  }
}

/** Describes why there is no quorum after the timeout. */
async function waitForQuorum(timeout: number): Promise<string | undefined> {
  const end = performance.now() + timeout;
  for (;;) {
    const corosync = await askStarting();
    if (corosync?.quorate === true) return undefined;
    if (performance.now() >= end) {
      return corosync === undefined
        ? `Corosync does not answer yet; see ${logOf('corosync')}.`
        : quorumSentence(corosync);
    }
    await sleep(500);
  }
}

/**
 * Undefined also while corosync does not answer. It answers only after it has agreed with the other hosts on the members. That
 * takes long on a busy host.
 */
async function askStarting(): Promise<Corosync | undefined> {
  try {
    return await askCorosync();
  } catch (error) {
    if (error instanceof PluginError && error.name === 'DaemonSilent') return undefined;
    throw error;
  }
}
