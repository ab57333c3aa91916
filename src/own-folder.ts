/**
 * Makes root's folders in places where all users can write: /dev/shm, and /run if its mode is 1777. Another user could make such a folder
 * first. Root would then write through that user's links, or read data that the user can change.
 */
import { lstatSync, mkdirSync, realpathSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { PluginError } from './smapi/errors.ts';

export interface Sharing {
  /** The folder's group may write to it, but not to its parents. The caller must then follow no link in the folder. */
  readonly withGroup?: boolean;
}

/**
 * Checks whether other users can change root's files in a folder.
 *
 * @returns the reason, such as `/run/x belongs to the user 1000`. Undefined if the folder is safe or missing.
 */
export function findIntruder(folder: string, sharing: Sharing = {}): string | undefined {
  const names = folder.split('/').filter((name) => name !== '');
  // The owner of the root folder can change everything. In a container, this may be another user than 0.
  const own = new Set([0, process.getuid?.(), statSync('/').uid]);
  let path = '/';
  for (const [index, name] of names.entries()) {
    path = join(path, name);
    const found = lstatSync(path, { throwIfNoEntry: false });
    if (found === undefined) return undefined;
    if (!own.has(found.uid)) return `${path} belongs to the user ${found.uid}`;
    if (found.isSymbolicLink())
      return findIntruder(join(realpathSync(path), ...names.slice(index + 1)), sharing);
    // With the sticky bit, other users can add files, but cannot remove or rename root's files.
    const isSticky = (found.mode & 0o1000) !== 0;
    const trustsGroup = found.gid === 0 || (sharing.withGroup === true && index === names.length - 1);
    const writableByOthers = trustsGroup ? 0o002 : 0o022;
    if (!isSticky && (found.mode & writableByOthers) !== 0) return `${path} can be written by other users`;
  }
  return undefined;
}

/** @throws PluginError `FolderUnsafe` if other users can change files in a folder. */
export function requireOwnFolder(folder: string, sharing: Sharing = {}): void {
  const intruder = findIntruder(folder, sharing);
  if (intruder === undefined) return;
  throw new PluginError(
    'FolderUnsafe',
    `${intruder}, so ${folder} is not safe to use. Find out which user made it, remove it, and repeat the call.`,
  );
}

/**
 * Makes a folder and its parents if they are missing.
 *
 * @throws PluginError `FolderUnsafe`.
 */
export function makeHostFolder(folder: string, mode = 0o700): void {
  mkdirSync(folder, { recursive: true, mode });
  requireOwnFolder(folder);
}
