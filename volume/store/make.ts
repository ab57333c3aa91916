/** Creates the files of an SR in an existing directory. */
import { closeSync, constants, existsSync, fstatSync, openSync, renameSync, rmSync } from 'node:fs';
import { makeLockFolders } from '../../formats/locks/index.ts';
import { markPreallocated } from '../../formats/raw/preallocation.ts';
import { syncDirectory, syncFile } from '../../src/atomic-file.ts';
import { faultPoint } from '../../src/fault-point.ts';
import { lock } from '../../src/locks/flock.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { countChanges } from '../catalog/change-count.ts';
import { toStorageError } from '../catalog/errors.ts';
import { makeEmptyCatalog, makeJournal } from '../catalog/new-catalog.ts';
import type { NewSr } from '../catalog/sr.ts';
import {
  catalogFile,
  catalogLockFile,
  imagesFolder,
  journalFile,
  locksFolder,
  newCatalogName,
} from '../layout/sr-folder.ts';
import { writeChangeCount } from './generation.ts';
import { makeOwnFolder } from './own-folder.ts';

/**
 * Creates an empty SR. The SR exists only after the last step. The next call removes the remains of a dead one.
 *
 * @throws PluginError `SRExists` if another call was faster; NumberedError `NoSpace`.
 */
export async function makeSr(folder: string, identity: NewSr): Promise<void> {
  try {
    const lockFile = await lockNewCatalog(folder);
    try {
      if (existsSync(catalogFile(folder))) {
        throw new PluginError(
          'SRExists',
          `Another call has just made an SR in ${folder}; choose another directory.`,
        );
      }
      makeLockFolders(locksFolder(folder));
      faultPoint('create.locked');
      markPreallocated(imagesFolder(folder), identity.isFast === true);
      makeCatalog(folder, identity);
    } finally {
      closeSync(lockFile);
    }
  } catch (error) {
    throw toStorageError(error, 'a new SR', folder);
  }
}

async function lockNewCatalog(folder: string): Promise<number> {
  for (;;) {
    makeOwnFolder(imagesFolder(folder));
    makeOwnFolder(locksFolder(folder));
    const fd = openNewLockFile(folder);
    if (fd === undefined) continue;
    try {
      await lock(fd, 'exclusive', 20_000, `the directory ${folder}`);
      if (fstatSync(fd).nlink > 0) return fd;
    } catch (error) {
      closeSync(fd);
      throw error;
    }
    // Another call removed the lock file together with an SR.
    closeSync(fd);
  }
}

/** Undefined if another call has just removed the folder together with an SR. */
function openNewLockFile(folder: string): number | undefined {
  try {
    const flags = constants.O_RDWR | constants.O_CREAT | constants.O_NOFOLLOW;
    return openSync(catalogLockFile(folder), flags, 0o600);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw error;
  }
}

function makeCatalog(folder: string, identity: NewSr): void {
  const file = `${folder}/${newCatalogName}`;
  const journal = `${file}-journal`;
  for (const remains of [file, journal, journalFile(folder)]) rmSync(remains, { force: true });
  try {
    makeEmptyCatalog(file, identity);
    makeJournal(journalFile(folder));
  } catch (error) {
    for (const remains of [file, journal, journalFile(folder)]) rmSync(remains, { force: true });
    throw error;
  }
  // The lock file may still have the change count of a destroyed SR.
  writeChangeCount(folder, countChanges(file) ?? 0);
  syncFile(catalogLockFile(folder));
  faultPoint('create.catalog');
  syncDirectory(locksFolder(folder));
  renameSync(file, catalogFile(folder));
  syncDirectory(folder);
  faultPoint('create.named');
}
