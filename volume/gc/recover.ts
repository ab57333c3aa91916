/** Cleans up after dead calls before a pass, because their unneeded image files take space. */
import { parse } from 'node:path';
import { listActiveDisks, listWrittenDisks, withRunningDisk } from '../../datapath/running/index.ts';
import { log } from '../../src/posix/log.ts';
import { messageOf } from '../../src/text/error-message.ts';
import type { AttachedSr } from '../attached/attached.ts';
import { hasIntents } from '../catalog/intents.ts';
import { findVolume, findWriter } from '../catalog/volumes.ts';
import { volumeUri } from '../images/uri.ts';
import { imagesFolder } from '../layout/sr-folder.ts';
import { changeCatalog, readCatalog } from '../store/catalog.ts';
import { recoverLeaf } from '../trees/recover-leaf.ts';

export async function recoverCatalog(sr: AttachedSr): Promise<void> {
  const isClean = await readCatalog(sr, ({ database }) => !hasIntents(database, 'any'));
  if (!isClean) await changeCatalog(sr, () => {});
}

/** Also below the running disks of this host. Dead calls may leave merges that still run, and frozen images of incomplete snapshots. */
export async function recoverAll(sr: AttachedSr): Promise<void> {
  const keys = new Map<string, string | undefined>(listWrittenDisks().map(({ path }) => [path, undefined]));
  for (const { path, disk, mode } of listActiveDisks()) if (mode === 'read-write') keys.set(path, disk);
  const disks = [...keys].filter(([path]) => path.startsWith(`${imagesFolder(sr.path)}/`));
  // With a disk, changeCatalog recovers the catalog.
  if (disks.length === 0) await recoverCatalog(sr);
  for (const [path, key] of disks) {
    try {
      await changeCatalog(sr, async ({ database }) => {
        const row =
          findWriter(database, parse(path).name) ??
          (key === undefined ? undefined : findVolume(database, key));
        if (row === undefined) return;
        await withRunningDisk(volumeUri(sr.path, row), (disk) =>
          recoverLeaf(database, sr.path, disk, row.image),
        );
      });
    } catch (error) {
      log('warning', messageOf(error));
    }
  }
}
