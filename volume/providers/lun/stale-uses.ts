import { disconnectLun } from './connect.ts';
import { findUsesOf, forgetLunUse } from './lun-use.ts';
import { unmountSr } from './mount.ts';

/**
 * Disconnects a LUN that an interrupted SR.create, adoption or fsck on this host has left connected. The caller
 * holds the LUN's lock, so no such call is running.
 *
 * @param except the uuid of an SR that stays connected.
 */
export async function releaseStaleUses(scsiId: string, except?: string): Promise<void> {
  for (const use of findUsesOf(scsiId)) {
    if (use.uuid === except || use.purpose !== 'create') continue;
    await unmountSr(use.uuid);
    await disconnectLun(use);
    forgetLunUse(use.uuid);
  }
}
