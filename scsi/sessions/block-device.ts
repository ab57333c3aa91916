import { basename } from 'node:path';
import { writeToKernel } from '../disks/host-command.ts';
import { multipathDevice } from '../disks/multipath.ts';
import { unitFile } from '../disks/sysfs.ts';
import type { Path } from './model.ts';
import { recoveryTimeoutFile } from './sysfs.ts';

/**
 * Seconds for a command on the only path. Linux does not repeat a command that is older than six timeouts, and an array
 * answers the first command of a new session with a unit attention. So the default of 30 s ends an outage of 180 s with an
 * I/O error. A longer timeout delays the abort of a command that the array has dropped on a live connection.
 */
const commandTimeout = 600;

/**
 * The device to mount: the LUN's multipath map, or one path if there is no map. I/O waits while no path
 * works.
 *
 * @param paths at least one, as returned by `waitForPaths`.
 * @throws PluginError `MultipathFailed` if multipathd makes no map, or a map that fails I/O without a path.
 */
export async function blockDevice(scsiId: string, paths: readonly Path[]): Promise<string> {
  const [first] = paths;
  if (first === undefined) throw new TypeError('a LUN without paths has no device');
  const map = await multipathDevice(scsiId, paths);
  if (map !== undefined) return map;
  await Promise.all(paths.map(({ session }) => setRecoveryTimeout(session.id, 'off')));
  await writeToKernel(unitFile(basename(first.device), 'timeout'), String(commandTimeout), 5_000);
  return first.device;
}

/**
 * Sets the seconds for which I/O waits for a lost session. It writes also an equal value, because the kernel then ignores
 * the timeout of the session's record. Another program may change the record, and iscsid reads it again at a restart.
 */
export async function setRecoveryTimeout(session: number, seconds: number | 'off'): Promise<void> {
  await writeToKernel(recoveryTimeoutFile(session), String(seconds), 5_000);
}
