import { closeSync, constants, openSync, readdirSync } from 'node:fs';
import { lock, tryLock } from '../../src/locks/flock.ts';

/** Milliseconds to wait for the inspection of another process. */
const inspectionTimeout = 30_000;

/**
 * Returns the names of the locked files in a folder of images. Inspections lock the folder and so take turns. This
 * needs no write access.
 *
 * @throws PluginError `LockTimeout`.
 */
export async function findLockedImageFiles(folder: string): Promise<ReadonlySet<string>> {
  const fd = openSync(folder, constants.O_RDONLY | constants.O_DIRECTORY);
  try {
    await lock(fd, 'exclusive', inspectionTimeout, `the folder ${folder}`);
    return new Set(readdirSync(folder).filter((name) => isImageFileLocked(`${folder}/${name}`)));
  } finally {
    closeSync(fd);
  }
}

/**
 * Whether a process holds a lock on the file of an image. A call that creates an image does. In SRs before format 4,
 * every user of an image does. Returns false if there is no regular file.
 *
 * This locks the file for a moment, and a second caller would see that lock. So callers need the exclusive lock of
 * the catalog. With the shared lock, use {@link findLockedImageFiles}.
 */
export function isImageFileLocked(file: string): boolean {
  let fd: number;
  try {
    fd = openSync(file, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  } catch (error) {
    if (['ENOENT', 'ELOOP', 'ENXIO'].includes((error as NodeJS.ErrnoException).code ?? '')) return false;
    throw error;
  }
  try {
    return !tryLock(fd, 'exclusive');
  } finally {
    closeSync(fd);
  }
}
