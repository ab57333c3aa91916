import { findSrOf, type NamedDisk } from '../attached/named-disk.ts';
import { findVolume } from '../catalog/volumes.ts';
import { volumeUri } from '../images/uri.ts';
import { changeCatalog } from '../store/catalog.ts';

/**
 * The URI that the volume of a disk has now. A merge can give a volume another image after xapi has read its URI.
 *
 * @returns undefined if the disk is no volume of an attached SR.
 * @throws as changeCatalog.
 */
export async function findCurrentUri(named: NamedDisk): Promise<string | undefined> {
  const [sr, { disk }] = [findSrOf(named), named];
  if (sr === undefined || disk === undefined) return undefined;
  // The exclusive lock waits for the end of the merge, and recovers one whose process has died.
  return await changeCatalog(
    sr,
    ({ database }) => {
      const row = findVolume(database, disk);
      return row && volumeUri(sr.path, row);
    },
    { evenOutdated: true },
  );
}
