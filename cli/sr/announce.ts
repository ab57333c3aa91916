import { listAttached } from '../../volume/attached/attached.ts';
import { withLunLock } from '../../volume/providers/lun/lun-lock.ts';
import { findLunUse } from '../../volume/providers/lun/lun-use.ts';
import { announceLuns } from '../../volume/xapi/announce-luns.ts';
import { readFlags } from '../command/options.ts';

/** `gfs2-sr sr announce`: does for sm what the attach of an earlier version has not done. */
export async function announce(args: readonly string[]): Promise<void> {
  readFlags(args, []);
  const results = await Promise.allSettled([announceLuns(), ...listAttached().map(share)]);
  const failed = results.find((result) => result.status === 'rejected');
  if (failed !== undefined) throw failed.reason;
}

async function share(uuid: string): Promise<void> {
  const scsiId = findLunUse(uuid)?.scsiId;
  if (scsiId === undefined) return;
  const { shareSessions } = await import('../../scsi/sessions/index.ts');
  await withLunLock(scsiId, async () => {
    // A detach may have held the lock.
    if (findLunUse(uuid) !== undefined) await shareSessions(scsiId);
  });
}
