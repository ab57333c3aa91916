/** Shares sessions with sm, whose LVMoISCSI SRs may be on the same targets. See docs/internals/luns.md. */
import { writeToKernel } from '../disks/host-command.ts';
import { setRecoveryTimeout } from './block-device.ts';
import { claimedTargets, claimTarget } from './claims.ts';
import { shareRecords } from './database.ts';
import { withRecords, withTargets } from './locks.ts';
import type { Session } from './model.ts';
import { listPaths } from './paths.ts';
import { isUp, listSessions, sessionsOf } from './sessions.ts';
import { withSmPaused } from './sm-calls.ts';
import { addReferences, dropReferences, hasReferences, isSharedWithSm } from './sm-references.ts';
import { scanFile } from './sysfs.ts';

/** Milliseconds for the kernel to find all LUNs of a session. */
const scanTimeout = 60_000;

/** Keeps sm from ending the sessions over which a LUN comes, whichever program has made them. */
export async function keepSessions(scsiId: string): Promise<void> {
  const claimed = sessionsOf(claimedTargets(scsiId).map(({ iqn }) => iqn));
  const iqns = [...claimed, ...listPaths(scsiId).map(({ session }) => session)].map(({ iqn }) => iqn);
  if (iqns.length > 0) await withSmPaused(() => addReferences(iqns, scsiId));
}

/** Undoes {@link keepSessions}. */
export async function leaveSessions(scsiId: string): Promise<void> {
  if (hasReferences(scsiId)) await withSmPaused(() => dropReferences(scsiId));
}

/** Makes the sessions of a connected LUN fit for sm, also if an earlier version has made them. May be repeated. */
export async function shareSessions(scsiId: string): Promise<void> {
  await keepSessions(scsiId);
  for (const target of claimedTargets(scsiId).filter(({ iqn }) => isSharedWithSm(iqn))) {
    await withSmPaused(() =>
      withTargets([target.iqn], async () => {
        const sessions = listSessions(target.iqn);
        claimTarget(scsiId, { ...target, portals: [] }, sessions);
        // The kernel keeps a value from sysfs when iscsid reads the record again.
        const waiting = sessions.filter(({ recoveryTimeout }) => recoveryTimeout < 0);
        await Promise.all(waiting.map(({ id }) => setRecoveryTimeout(id, 'off')));
        await withRecords(async () => shareRecords(target.iqn));
        await Promise.all(sessions.filter(isUp).map(scanAll));
      }),
    );
  }
}

async function scanAll({ id }: Session): Promise<void> {
  const file = scanFile(id);
  if (file !== undefined) await writeToKernel(file, '- - -', scanTimeout);
}
