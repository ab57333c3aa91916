import { messageOf } from '../../src/text/error-message.ts';
import type { AttachedSr } from '../../volume/attached/attached.ts';
import { findVolume, type VolumeRow } from '../../volume/catalog/volumes.ts';
import { readCatalog } from '../../volume/store/catalog.ts';
import { attachedSrs } from '../sr/find.ts';

/** Finds a volume in the SRs of this host. */
export async function findInSrs(key: string): Promise<{ readonly sr: AttachedSr; readonly row: VolumeRow }> {
  const failures: string[] = [];
  for (const sr of attachedSrs()) {
    try {
      const row = await readCatalog(sr, ({ database }) => findVolume(database, key));
      if (row !== undefined) return { sr, row };
    } catch (error) {
      failures.push(`The SR ${sr.uuid} may have it, but cannot be read: ${messageOf(error)}`);
    }
  }
  throw new Error(
    `The volume ${key} was not found in the SRs of this host. ${failures.join(' ') || 'gfs2-sr volume ls lists their volumes.'}`,
  );
}
