/** Stops the cluster on this host, never under a filesystem that needs it. */
import { existsSync, mkdirSync, readdirSync, rmdirSync, rmSync } from 'node:fs';
import { dirname } from 'node:path';
import { writeFileAtomically } from '../src/atomic-file.ts';
import { hasCommand } from '../src/commands/find-command.ts';
import { PluginError } from '../src/smapi/errors.ts';
import { isSystemdHost } from '../src/systemd/booted.ts';
import { logOf } from '../src/systemd/logs.ts';
import { reloadUnits, setStartsAtBoot, stopUnit } from '../src/systemd/units.ts';
import { askCorosync } from './corosync.ts';
import { dlmDaemon, kernelLockspaces } from './dlm.ts';
import { clusterFilesystems } from './filesystems.ts';
import { hostFiles } from './host-files.ts';
import { allowStop } from './unit-files.ts';

const units = ['dlm.service', 'corosync.service'] as const;
/** The monitor. */
export const monitorUnit = 'gfs2-sr-pool.service';
const permits = units.map((unit) => {
  const { path, content } = allowStop(unit);
  return { path: `${hostFiles.systemdOfThisBoot}/${path}`, content };
});

/**
 * Stops dlm and then corosync. Neither starts at boot until the cluster is started again.
 * Stopped services are left alone.
 *
 * @throws PluginError `ClusterInUse` while a gfs2 is mounted here or a lockspace exists, `ClusterOfOthers` if its daemons run
 *   without systemd, or what `stopUnit` throws.
 */
export async function stopCluster(): Promise<void> {
  requireUnused();
  // Permits would create the folder by which all programs tell that systemd runs this host.
  if (!isSystemdHost()) return await requireNoDaemon();
  try {
    await permitStop();
    // If a gfs2 was mounted meanwhile, dlm_controld ignores the signal, because it has a lockspace.
    requireUnused();
    await stopUnit('dlm.service');
    const daemon = dlmDaemon();
    if (daemon !== undefined) {
      throw new PluginError(
        'DlmNotStopped',
        `dlm_controld still runs as process ${daemon.pid}, so corosync was left running; see ${logOf('dlm')}.`,
      );
    }
    requireUnused();
    await stopUnit(monitorUnit);
    await stopUnit('corosync.service');
  } finally {
    await forbidStop();
  }
  await setStartsAtBoot([...units, monitorUnit], false);
}

/** Removes the permission to stop the services, also that of a killed `cluster stop`. */
export async function forbidStop(): Promise<void> {
  const left = permits.filter(({ path }) => existsSync(path));
  for (const { path } of left) {
    rmSync(path, { force: true });
    if (readdirSync(dirname(path)).length === 0) rmdirSync(dirname(path));
  }
  if (left.length > 0) await reloadUnits();
}

/** @throws PluginError `ClusterOfOthers` */
async function requireNoDaemon(): Promise<void> {
  const hasCorosync = hasCommand('corosync-cmapctl') && (await askCorosync()) !== undefined;
  const running = [
    ...(dlmDaemon() === undefined ? [] : ['dlm_controld']),
    ...(hasCorosync ? ['corosync'] : []),
  ];
  if (running.length === 0) return;
  throw new PluginError(
    'ClusterOfOthers',
    `Systemd does not run this host, so gfs2-sr has not started ${running.join(' and ')}; stop them by what started them.`,
  );
}

async function permitStop(): Promise<void> {
  for (const { path, content } of permits) {
    mkdirSync(dirname(path), { recursive: true });
    writeFileAtomically(path, content, 0o644);
  }
  await reloadUnits();
}

/** @throws PluginError `ClusterInUse` while a gfs2 is mounted here or a lockspace exists. */
export function requireUnused(): void {
  const filesystems = clusterFilesystems();
  const lockspaces = kernelLockspaces();
  if (filesystems.length > 0) {
    const where = filesystems.map(({ lockTable, mountPoints }) =>
      mountPoints.length > 0 ? mountPoints.join(' and ') : `somewhere, with the lock table ${lockTable}`,
    );
    throw new PluginError(
      'ClusterInUse',
      `A gfs2 is mounted at ${where.join(', ')}. Detach its SR first, because it cannot be unmounted without the cluster.`,
    );
  }
  if (lockspaces.length > 0) {
    throw new PluginError(
      'ClusterInUse',
      `dlm has the lockspace ${lockspaces.join(', ')} on this host. Stop the program that uses it first.`,
    );
  }
}
