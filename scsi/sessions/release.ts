import { setTimeout as sleep } from 'node:timers/promises';
import { log } from '../../src/posix/log.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { waitUntil } from '../../src/wait.ts';
import { writeToKernel } from '../disks/host-command.ts';
import { flushMap, forgetLun, mapOf, mapOver, removeQueueing } from '../disks/multipath.ts';
import { unitFile } from '../disks/sysfs.ts';
import { type OpenDevices, readOpenDevices, usesOf } from '../disks/users.ts';
import { setRecoveryTimeout } from './block-device.ts';
import { dropClaim, isClaimed, wasMadeFor } from './claims.ts';
import { withTargets } from './locks.ts';
import { deleteStaleRecords, endSessions } from './logout.ts';
import type { Path, Session } from './model.ts';
import { isUsable, pathsOver } from './paths.ts';
import { waitForLogins } from './pending.ts';
import { sessionsOf } from './sessions.ts';
import { isSmCalling, withSmPaused } from './sm-calls.ts';
import { dropReferences, isReferenced, isReferencedBySm } from './sm-references.ts';
import { readDisks } from './sysfs.ts';

/** Milliseconds to wait for a pending login, because its session would otherwise remain. */
const pendingLoginTimeout = 30_000;
/** Milliseconds for the kernel to delete a disk, including a flush of its cache. */
const deletionTimeout = 10_000;
/** Milliseconds for a program that scans all disks, such as sm's `lvs`, to close the LUN. */
const scanTimeout = 5_000;
/** Seconds for which sm lets I/O wait for a lost session, without multipath. */
const smRecoveryTimeout = 144;

/**
 * Disconnects a LUN that is no longer in use: removes its multipath map and its disks, ends its sessions, and
 * removes our records of them. May be repeated.
 *
 * A session stays in these cases:
 *
 * - Another SR needs its target, also one of sm.
 * - Another LUN of the session is in use.
 * - Another program than sm made the session or its record.
 *
 * @throws PluginError `DeviceInUse` with the users of the LUN, `MultipathFailed`, `SessionInUse`,
 * `LogoutFailed`.
 */
export async function release(iqns: readonly string[], scsiId: string): Promise<void> {
  const paths = pathsOver(sessionsOf(iqns), scsiId);
  const map = mapOf(scsiId);
  await refuseInUse(scsiId, [
    ...paths.map(({ device }) => nameOf(device)),
    ...(map === undefined ? [] : [map.device]),
  ]);
  removeQueueing(scsiId);
  if (map !== undefined) await flushMap(map);
  await forgetLun(scsiId);
  await withSmPaused(() => withTargets(iqns, () => leaveTargets(iqns, scsiId, paths)));
}

async function leaveTargets(iqns: readonly string[], scsiId: string, paths: readonly Path[]): Promise<void> {
  await waitForLogins(iqns, pendingLoginTimeout);
  const open = readOpenDevices();
  const sessions = sessionsOf(iqns);
  const ending = sessions.filter((session) => wasMadeFor(scsiId, session) && isUnused(session, scsiId, open));
  const endingIds = new Set(ending.map(({ id }) => id));
  await flushIdleMaps(ending);
  // The end of a session removes its disks. Delete the disks of the other sessions, because the target's
  // next LUN would appear under their names.
  await Promise.all(paths.filter(({ session }) => !endingIds.has(session.id)).map(deleteDisk));
  await endSessions(ending);
  await deleteStaleRecords(iqns);
  const leftToSm = sessions.filter(({ iqn }) => isReferencedBySm(iqn) && !isClaimed(iqn, scsiId));
  await Promise.all(leftToSm.filter(({ id }) => !endingIds.has(id)).map(restoreTimeout));
  await dropReferences(scsiId);
  // This comes last, because a repeated call needs the claim to find the LUN's sessions.
  dropClaim(scsiId);
}

async function restoreTimeout({ id, recoveryTimeout }: Session): Promise<void> {
  if (recoveryTimeout < 0) await setRecoveryTimeout(id, smRecoveryTimeout);
}

/**
 * Ends the sessions that a failed login has made. Keeps those that another SR or program has started to use.
 *
 * @throws PluginError `LogoutFailed`.
 */
export async function logOut(made: readonly Session[], scsiId: string): Promise<void> {
  if (made.length === 0) return;
  const iqns = made.map(({ iqn }) => iqn);
  await withSmPaused(() =>
    withTargets(iqns, async () => {
      const open = readOpenDevices();
      await endSessions(made.filter((session) => isUnused(session, scsiId, open)));
    }),
  );
}

async function refuseInUse(scsiId: string, devices: readonly string[]): Promise<void> {
  let uses: readonly string[] = [];
  const isFree = (): boolean => {
    const open = readOpenDevices();
    uses = [...new Set(devices.flatMap((device) => usesOf(device, open)))];
    return uses.length === 0;
  };
  if (await waitUntil(isFree, { timeout: scanTimeout, every: 500 })) return;
  const shown = uses.slice(0, 5).join(', ');
  throw new PluginError(
    'DeviceInUse',
    `The LUN ${scsiId} is still in use on this host by ${shown}${uses.length > 5 ? ` and ${uses.length - 5} more` : ''}. Stop that use, and repeat the call.`,
  );
}

/** Whether no other SR and no program needs a session. */
function isUnused(session: Session, scsiId: string, open: OpenDevices): boolean {
  const { iqn } = session;
  if (isClaimed(iqn, scsiId) || isReferenced(iqn, scsiId) || isSmCalling(iqn)) return false;
  return readDisks(session.id).every(({ name }) => usesOf(name, open).length === 0);
}

/** Removes the idle multipath maps of other LUNs whose sessions are about to end. */
async function flushIdleMaps(sessions: readonly Session[]): Promise<void> {
  const maps = sessions.flatMap(({ id }) => readDisks(id)).flatMap(({ name }) => mapOver(name) ?? []);
  const distinct = new Map(maps.map((map) => [map.uuid, map]));
  for (const map of distinct.values()) await flushMap(map);
}

async function deleteDisk(path: Path): Promise<void> {
  if (!isUsable(path)) {
    // The delete would hang, because the kernel waits for the target to flush the disk's cache.
    log('warning', `${path.device} stays, because its session is lost.`);
    return;
  }
  try {
    await writeToKernel(unitFile(nameOf(path.device), 'delete'), '1', deletionTimeout);
  } catch (error) {
    log('warning', `${path.device} could not be taken away: ${String(error)}`);
    return;
  }
  const isThere = (): boolean => readDisks(path.session.id).some(({ name }) => name === nameOf(path.device));
  for (let tries = 0; isThere() && tries < 50; tries += 1) await sleep(20);
}

function nameOf(device: string): string {
  return device.slice('/dev/'.length);
}
