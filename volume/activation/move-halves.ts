/**
 * Disks that migrate from an SR of sm while they run. xapi creates two volumes for each disk, and joins them with
 * Volume.compose at the end. If that fails, xapi ignores the error. The VM continues with only the data that was
 * written during the migration, and xapi destroys the original disk (post_deactivate_hook in storage_migrate.ml of
 * xen-api).
 *
 * So the two volumes record their roles, and the next activation of the disk joins them first.
 */
import { releaseMoves } from '../../datapath/running/index.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { findSrOf, type NamedDisk } from '../attached/named-disk.ts';
import { composeVolumes } from '../calls/volume-compose.ts';
import { destroyVolume } from '../calls/volume-destroy.ts';
import type { CatalogWriter } from '../catalog/locked.ts';
import { copiedInMove, writtenInMove } from '../catalog/move-keys.ts';
import {
  findVolume,
  hasVolume,
  listBareVolumes,
  listVolumesWith,
  setKey,
  unsetKey,
} from '../catalog/volumes.ts';
import { changeCatalog, readCatalog } from '../store/catalog.ts';

/** No migration has this name. A disk that refers to it stays incomplete. */
const brokenMove = '0';

/**
 * Records that a volume gets the writes of a migration, which is starting.
 *
 * @throws as changeCatalog.
 */
export async function recordWritten(named: NamedDisk, move: string): Promise<void> {
  await change(named, (database, disk) => {
    if (findVolume(database, disk)?.keys[writtenInMove] === move) return;
    // xapi reuses the name if the same disk migrates again. An earlier migration may have left its own two volumes.
    for (const stale of listVolumesWith(database, copiedInMove, move))
      unsetKey(database, stale, copiedInMove);
    for (const stale of listVolumesWith(database, writtenInMove, move)) {
      setKey(database, stale, writtenInMove, brokenMove);
    }
    setKey(database, disk, writtenInMove, move);
  });
}

/** Records that a volume gets the older data of a migrating disk. */
export async function recordCopied(named: NamedDisk, move: string): Promise<void> {
  await change(named, (database, disk) => setKey(database, disk, copiedInMove, move));
}

async function change(
  named: NamedDisk,
  work: (database: CatalogWriter, disk: string) => void,
): Promise<void> {
  const [sr, { disk }] = [findSrOf(named), named];
  if (sr === undefined || disk === undefined) return;
  await changeCatalog(sr, ({ database }) => {
    if (hasVolume(database, disk)) work(database, disk);
  });
}

/**
 * Joins the two volumes of a migrated disk, if xapi has not done so.
 *
 * @throws PluginError `DiskIncomplete`; as readCatalog and destroyVolume.
 */
export async function completeDisk(named: NamedDisk, move: string): Promise<void> {
  const [sr, { disk }] = [findSrOf(named), named];
  if (sr === undefined || disk === undefined) return;
  const found = await readCatalog(sr, ({ database }) => {
    const row = findVolume(database, disk);
    if (row?.keys[writtenInMove] === undefined) return undefined;
    const snapshots = listBareVolumes(database).filter(({ readWrite }) => !readWrite);
    return {
      copied: listVolumesWith(database, copiedInMove, move),
      // xapi took a snapshot before the migration, so that the volume holds only later writes.
      empty: snapshots.filter(({ image }) => image.uuid === row.image.parent),
    };
  });
  if (found === undefined) return;
  try {
    const [before, ...others] = found.copied;
    if (before === undefined || others.length > 0) throw new Error('that is not in the SR');
    await releaseMoves(before);
    await composeVolumes(sr, disk, before);
  } catch (error) {
    throw new PluginError(
      'DiskIncomplete',
      `The disk of the image ${named.path} is incomplete: its older data could not be merged after the migration (${error instanceof Error ? error.message : error}). Keep this disk, because only it has the VM's writes since the migration. Fix the cause, and start the VM again. If the older data is lost, use the original disk or a backup.`,
      { cause: error },
    );
  }
  for (const { key } of found.empty) await destroyVolume(sr, key);
}
