/** Tries whether a registration outlives the connection of its session. By SPC-4, it belongs to the initiator's name and the ISID. */
import { randomIsid } from 'node-iscsi-initiator';
import { isRegisteredBy } from '../../cluster/reservations/commands.ts';
import { type Key, register, unregister } from '../../cluster/reservations/index.ts';
import { sessionPath } from '../../cluster/reservations/session-path.ts';
import type { SeenLun } from '../../volume/providers/driver/transport.ts';

/**
 * Uses sessions of its own, because those of the kernel may carry other SRs. If the answer is no, the key stays on the LUN, and the
 * caller must remove it.
 *
 * @returns undefined for a LUN without iSCSI.
 */
export async function outlivesReconnect({ withSession }: SeenLun, key: Key): Promise<boolean | undefined> {
  if (withSession === undefined) return undefined;
  const [isid, lost] = [randomIsid(), new AbortController()];
  const portal = await withSession({ isid, signal: lost.signal }, async (session, lun, used) => {
    await register([sessionPath('a session of the test', session, lun)], key);
    // This ends the connection without a logout.
    lost.abort();
    return used;
  });
  return await withSession({ isid, portal }, async (session, lun) => {
    const path = sessionPath('a session of the test', session, lun);
    const isKept = await isRegisteredBy(path, key);
    if (isKept) await unregister([path], key);
    return isKept;
  });
}
