import { uptime } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { listDiskPaths } from '../../../scsi/disks/paths.ts';
import { NumberedError, PluginError } from '../../../src/smapi/errors.ts';
import { type HostLun, listLuns } from './luns.ts';

/** Seconds after its start during which a host may still discover LUNs. */
const startTime = 300;
/**
 * Milliseconds that a starting host may take to discover a LUN, and after its last new path until its paths
 * count as complete.
 */
const discoveryTimeout = 60_000;
const quietTime = 6_000;

/**
 * The LUN with a SCSI id.
 *
 * @throws NumberedError 107.
 */
export function findLun(scsiId: string): HostLun {
  const luns = listLuns();
  const lun = luns.find(({ identity }) => identity?.id === scsiId);
  if (lun === undefined) throw noSuchLun(luns);
  return lun;
}

/**
 * Finds the LUN for a call that is about to use it. A starting host attaches its SRs while adapters still log
 * in. So this waits for all paths: writes through a later path can fail until the host has registered there.
 */
export async function awaitLun(scsiId: string): Promise<HostLun> {
  if (uptime() >= startTime) return findLun(scsiId);
  const start = performance.now();
  let [paths, since] = [0, start];
  for (let now = start; now < start + discoveryTimeout; now = performance.now()) {
    const count = listDiskPaths(scsiId).length;
    if (count !== paths) [paths, since] = [count, now];
    if (count > 0 && now >= since + quietTime) break;
    await sleep(500);
  }
  return findLun(scsiId);
}

/** The message does not repeat an unknown id, because users may have typed a secret there. */
function noSuchLun(luns: readonly HostLun[]): Error {
  const ids = luns.flatMap(({ identity }) => (identity === undefined ? [] : [identity.id]));
  const shown = ids.length > 8 ? `${ids.slice(0, 8).join(', ')} and ${ids.length - 8} more` : ids.join(', ');
  return new NumberedError(
    107,
    'NoSuchLun',
    `This host has no LUN with the SCSI id that ScsiId says; it has ${shown === '' ? 'none' : shown}. ${advice}`,
  );
}

/** The error of a host that sees no LUN of an array. */
export function noLuns(localDisks: readonly HostLun[]): Error {
  const what = localDisks.length === 0 ? 'no SCSI disk' : 'only local disks';
  return new NumberedError(107, 'NoLuns', `This host has ${what}. ${advice}`);
}

const advice =
  'Map the LUN to this host on the array, and run rescan-scsi-bus.sh if the host does not find it by itself.';

/**
 * The SCSI id that a device-config must have.
 *
 * @throws PluginError `InvalidConfiguration`.
 */
export function requireScsiId(scsiId: string | undefined): string {
  if (scsiId !== undefined) return scsiId;
  throw new PluginError(
    'InvalidConfiguration',
    'The device-config cannot be used: ScsiId must say which LUN is meant, as SR.probe answers.',
  );
}
