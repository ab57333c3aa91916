import { withRunningDisk } from '../../datapath/running/index.ts';
import { formatDriver } from '../../formats/index.ts';
import { findSrOf, type NamedDisk } from '../attached/named-disk.ts';
import { findVolume } from '../catalog/volumes.ts';
import { volumeUri } from '../images/uri.ts';
import { changeCatalog } from '../store/catalog.ts';
import { addOverlayToRawDisk } from '../trees/raw-overlay.ts';
import { recoverLeaf } from '../trees/recover-leaf.ts';

/**
 * Gives a running raw volume an overlay, so that a process serves it. Garbage collection undoes that when nothing needs the process.
 *
 * @returns false if the disk is no such volume, or cannot get an overlay.
 * @throws as changeCatalog and addOverlayToRawDisk.
 */
export async function serveByProcess(named: NamedDisk): Promise<boolean> {
  const [sr, key] = [findSrOf(named), named.disk];
  if (sr === undefined || key === undefined) return false;
  return await changeCatalog(sr, async ({ database }) => {
    const row = findVolume(database, key);
    if (row === undefined) return false;
    const isServed = await withRunningDisk(volumeUri(sr.path, row), async (disk) => {
      if (disk.prepare === undefined) return false;
      const leaf = await recoverLeaf(database, sr.path, disk, row.image);
      // A snapshot may have come first.
      if (!formatDriver(leaf.format).staysOpen) return disk.path !== named.path;
      const change = { call: 'live-freeze', what: 'a move', makes: [], rows: () => {} } as const;
      await addOverlayToRawDisk(database, sr.path, disk, leaf, change);
      return true;
    });
    return isServed === true;
  });
}
