/** Cleans up after dead calls before a pass, because their unneeded image files take space. */
import { parse } from 'node:path';
import {
  listActiveDisks,
  listWrittenDisks,
  type RunningDisk,
  withRunningDisk,
} from '../../datapath/running/index.ts';
import { log } from '../../src/posix/log.ts';
import { messageOf } from '../../src/text/error-message.ts';
import type { AttachedSr } from '../attached/attached.ts';
import type { Image } from '../catalog/images.ts';
import { hasIntents } from '../catalog/intents.ts';
import type { CatalogReader } from '../catalog/locked.ts';
import { findVolume, findWriter } from '../catalog/volumes.ts';
import { volumeUri } from '../images/uri.ts';
import { imagesFolder } from '../layout/sr-folder.ts';
import { changeCatalog, readCatalog } from '../store/catalog.ts';
import { recoverCleanLeaf, recoverLeaf } from '../trees/recover-leaf.ts';

export async function recoverCatalog(sr: AttachedSr): Promise<void> {
  const isClean = await readCatalog(sr, ({ database }) => !hasIntents(database, 'any'));
  if (!isClean) await changeCatalog(sr, () => {});
}

/** Also below the running disks of this host. Dead calls may leave merges that still run, and frozen images of incomplete snapshots. */
export async function recoverAll(sr: AttachedSr): Promise<void> {
  const keys = new Map<string, string | undefined>(listWrittenDisks().map(({ path }) => [path, undefined]));
  for (const { path, disk, mode } of listActiveDisks()) if (mode === 'read-write') keys.set(path, disk);
  const disks = [...keys].filter(([path]) => path.startsWith(`${imagesFolder(sr.path)}/`));
  // With a disk, recoverDisk recovers the catalog.
  if (disks.length === 0) await recoverCatalog(sr);
  for (const [path, key] of disks) {
    await recoverDisk(sr, path, key).catch((error: unknown) => log('warning', messageOf(error)));
  }
}

/** Most disks need no repair. The exclusive lock would stop the calls of all hosts, once for each disk. */
async function recoverDisk(sr: AttachedSr, path: string, key: string | undefined): Promise<void> {
  const atDisk = async <Database extends CatalogReader, T>(
    database: Database,
    work: (database: Database, folder: string, disk: RunningDisk, leaf: Image) => Promise<T>,
  ): Promise<T | undefined> => {
    const row =
      findWriter(database, parse(path).name) ?? (key === undefined ? undefined : findVolume(database, key));
    if (row === undefined) return undefined;
    return await withRunningDisk(volumeUri(sr.path, row), (disk) => work(database, sr.path, disk, row.image));
  };
  const isDone = await readCatalog(
    sr,
    async ({ database }) =>
      !hasIntents(database, 'any') && (await atDisk(database, recoverCleanLeaf)) !== false,
  );
  if (!isDone) await changeCatalog(sr, ({ database }) => atDisk(database, recoverLeaf));
}
