import { closeSync, existsSync, fstatSync, openSync } from 'node:fs';
import { waitsFor } from '../../src/call/deadline.ts';
import { type LockMode, lock, tryLock } from '../../src/locks/flock.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { isLockTimeout, noSuchSr, toStorageError } from '../catalog/errors.ts';
import type { CatalogLock } from '../catalog/locked.ts';
import { catalogFile, catalogLockFile } from '../layout/sr-folder.ts';
import { readChangeCount } from './generation.ts';

/**
 * Milliseconds that a call waits for a catalog that does not change. An array may need 30 s to switch to its other
 * controller, and the owner of the lock waits for the array.
 */
const defaultTimeout = 60_000;
/** Milliseconds that a call waits while other calls change the catalog. */
const busyTimeout = 600_000;
/**
 * Additional milliseconds for the storage. A call that waits for a hanging call can then name the owner of the lock
 * before its own deadline.
 */
const storageTimeout = 30_000;

/**
 * Locks the catalog of the SR in `folder`. The lock also ends if this process dies.
 *
 * @param timeout milliseconds. Without it, the wait goes on while other calls change the catalog.
 * @throws PluginError `SRUnreachable` if the SR does not exist (any more), `LockTimeout` if the lock stays taken.
 */
export async function lockCatalog<Mode extends LockMode>(
  folder: string,
  mode: Mode,
  timeout?: number,
): Promise<CatalogLock<Mode>> {
  setDeadline(folder, timeout ?? defaultTimeout);
  const fd = openLockFile(folder);
  try {
    if (!tryLock(fd, mode)) {
      if (timeout === undefined) await waitForTurn(folder, fd, mode);
      else await lock(fd, mode, timeout, catalogIn(folder));
    }
    // SR.destroy removes the lock file while it holds the lock. The lock of a removed file protects nothing.
    if (fstatSync(fd).nlink === 0) throw noSuchSr(folder);
    return { folder, mode, fd, [Symbol.dispose]: () => closeSync(fd) };
  } catch (error) {
    closeSync(fd);
    throw error;
  }
}

/**
 * Waits as long as the catalog changes. The lock has no queue, so among many calls on slow storage one can miss its
 * turn for minutes, although none hangs.
 */
async function waitForTurn(folder: string, fd: number, mode: LockMode): Promise<void> {
  let changes = readChanges(folder, fd);
  for (let waited = 0; waited < busyTimeout; waited += defaultTimeout) {
    setDeadline(folder, defaultTimeout);
    try {
      return await lock(fd, mode, defaultTimeout, catalogIn(folder));
    } catch (error) {
      if (!isLockTimeout(error)) throw error;
      const before = changes;
      changes = readChanges(folder, fd);
      if (changes === before) throw error;
    }
  }
  throw new PluginError(
    'LockTimeout',
    `Other calls have kept ${catalogIn(folder)} busy for ${busyTimeout / 1000} s. Run fewer at once, and try again.`,
  );
}

function readChanges(folder: string, fd: number): number | undefined {
  try {
    return readChangeCount(fd);
  } catch (error) {
    throw toStorageError(error, 'access to its catalog or images', folder);
  }
}

function setDeadline(folder: string, timeout: number): void {
  waitsFor(`the storage of the SR in ${folder}`, timeout + storageTimeout);
}

function catalogIn(folder: string): string {
  return `the catalog of the SR in ${folder}`;
}

function openLockFile(folder: string): number {
  try {
    return openSync(catalogLockFile(folder), 'r');
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT' || code === 'ENOTDIR') {
      throw existsSync(catalogFile(folder)) ? lockFileMissing(folder) : noSuchSr(folder);
    }
    throw new PluginError(
      'SRUnreachable',
      `The SR in ${folder} cannot be reached (${code}); see its filesystem.`,
      {
        cause: error,
      },
    );
  }
}

function lockFileMissing(folder: string): PluginError {
  return new PluginError(
    'SRUnreachable',
    `The lock file ${catalogLockFile(folder)} of the SR is missing; make an empty file of that name while no call is at work on the SR.`,
  );
}
