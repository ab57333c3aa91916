/**
 * Detects that a catalog was replaced by an older copy. The lock file and the names of backups store the change count
 * of the latest catalog. An admin who restores a catalog does not restore its lock file.
 *
 * The rows of an older copy do not match the images any more. Acting on them would damage images that other volumes
 * use by now.
 */

import { closeSync, constants, openSync, readSync, writeSync } from 'node:fs';
import { log } from '../../src/posix/log.ts';
import { messageOf } from '../../src/text/error-message.ts';
import { compareCounts, countChanges, isLater } from '../catalog/change-count.ts';
import { catalogDamaged } from '../catalog/errors.ts';
import type { CatalogLock } from '../catalog/locked.ts';
import { catalogFile, catalogLockFile } from '../layout/sr-folder.ts';
import { listBackups } from './backup-files.ts';

/** All counts have this many digits. So a new count overwrites the old one in place, and needs no space. */
const digits = 10;

/**
 * Refuses a catalog that is older than the latest one. Call this before SQLite opens the catalog, because a hot
 * journal would belong to the newer catalog.
 *
 * @param uuid the uuid of the SR for the error message, if known.
 * @throws PluginError `CatalogDamaged`.
 */
export function refuseOlder({ folder, fd }: CatalogLock, uuid?: string): void {
  const behind = compare(folder, readChangeCount(fd) ?? latestBackup(folder));
  if (behind !== undefined) throw catalogDamaged(`The catalog of the SR in ${folder} is ${behind}`, uuid);
}

/** Describes how a catalog is older than the latest one, as part of a sentence. Undefined if it is not older. */
export function findOlder(lock: CatalogLock): string | undefined {
  return compare(lock.folder, findLastCount(lock));
}

/** Returns the change count of the latest catalog, if known. */
export function findLastCount({ folder, fd }: CatalogLock): number | undefined {
  const known = [readChangeCount(fd), latestBackup(folder)].filter((each) => each !== undefined);
  return known.toSorted(compareCounts)[0];
}

function compare(folder: string, last: number | undefined): string | undefined {
  const changes = last === undefined ? undefined : countChanges(catalogFile(folder));
  if (last === undefined || changes === undefined || !isLater(last, changes)) return undefined;
  return `an older copy that was restored: it has seen ${changes} of ${last} changes`;
}

/**
 * Stores the change count after a change of the catalog. Failures are only logged.
 *
 * @param before the earlier count, if the catalog may not have changed.
 * @returns the present count. Undefined if the catalog has not changed or is missing.
 */
export function recordChange({ folder }: CatalogLock<'exclusive'>, before?: number): number | undefined {
  try {
    const changes = countChanges(catalogFile(folder));
    if (changes === undefined || changes === before) return undefined;
    writeChangeCount(folder, changes);
    return changes;
  } catch (error) {
    log('warning', `a change of the catalog in ${folder} was not noted: ${messageOf(error)}`);
    return undefined;
  }
}

/** Stores a change count. It need not be durable, because an older count never excludes a newer catalog. */
export function writeChangeCount(folder: string, changes: number): void {
  const fd = openSync(catalogLockFile(folder), constants.O_WRONLY | constants.O_NOFOLLOW);
  try {
    writeSync(fd, String(changes).padStart(digits, '0'), 0);
  } finally {
    closeSync(fd);
  }
}

/** Undefined if the lock file stores no count, for example because an admin recreated it. */
export function readChangeCount(fd: number): number | undefined {
  const bytes = Buffer.alloc(digits);
  readSync(fd, bytes, 0, digits, 0);
  const text = bytes.toString('latin1');
  return /^\d+$/.test(text) ? Number(text) : undefined;
}

function latestBackup(folder: string): number | undefined {
  return listBackups(folder)[0]?.changes;
}
