/**
 * Finds the user of an image, for messages to callers that cannot use it. An image is locked by a flock(2) on
 * the image itself.
 */

import { realpathSync } from 'node:fs';
import { hostUuid } from '../host-uuid.ts';
import { posix } from '../posix/index.ts';
import { listProcesses, openFiles, programName } from '../proc.ts';
import { tryRead } from '../try-read.ts';
import { localLocks } from './holder.ts';

/** The extended attribute with the host that activated an image last. It is only for messages. */
const hostAttribute = 'user.gfs2-sr.host';

/** The user of an image: a process `here`, by name; another `host`, by its uuid; or `unknown`. */
export type ImageHolder =
  | { readonly where: 'here'; readonly name: string }
  | { readonly where: 'host'; readonly uuid: string }
  | { readonly where: 'unknown' };

/**
 * Finds the holder of the lock on an image that is open as `fd`.
 *
 * @param path of the image.
 */
export function findImageHolder(fd: number, path: string): ImageHolder {
  if (localLocks(fd).length > 0) {
    // /proc/locks shows the process that took the lock. If the lock was passed on, that process has ended.
    const pid = listProcesses().find((each) => each !== process.pid && hasOpen(each, path));
    const name = pid === undefined ? 'a loop device' : `process ${pid} (${programName(pid) ?? '?'})`;
    return { where: 'here', name };
  }
  const uuid = posix().getXattr(fd, hostAttribute);
  return typeof uuid === 'string' && uuid !== hostUuid() ? { where: 'host', uuid } : { where: 'unknown' };
}

/**
 * Writes this host's uuid to an image that it has locked. Without extended attributes, only a message lacks
 * the host.
 */
export function recordImageHolder(fd: number): void {
  const host = hostUuid();
  if (host !== undefined && posix().getXattr(fd, hostAttribute) !== host) {
    posix().setXattr(fd, hostAttribute, host);
  }
}

function hasOpen(pid: number, path: string): boolean {
  return tryRead(() => openFiles(pid).includes(realpathSync(path))) ?? false;
}
