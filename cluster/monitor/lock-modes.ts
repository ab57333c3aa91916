/**
 * Repairs file locks that have lost their mode in dlm.
 *
 * gfs2 locks a file in one mode for cached reads and in another mode for direct I/O. Each lock has a master: one of the hosts. If the
 * master leaves while another host converts the lock between these modes, Linux before 6.13 forgets the mode (fixed by f74dacb4c811,
 * "dlm: fix recovery of middle conversions"). The next conversion then crashes the kernel in gfs2, or fails on XCP-ng. Releasing the lock
 * first avoids that, because dlm accepts a release in any mode.
 */
import { existsSync, writeFileSync } from 'node:fs';
import { hostPaths } from '../../src/host-paths.ts';
import { readText } from '../../src/proc.ts';

/** How dlm names a file's lock: type 2, then the inode number. */
const fileLock = ' *2 +([0-9a-f]+)';

/** Reads `LOCKSPACE_waiters`: the inodes of all locks that wait for their master. */
export function waitingFiles(waiters: string): readonly bigint[] {
  return inodesIn(waiters, new RegExp(`^[0-9a-f]+ \\d+ -?\\d+ ${fileLock}`, 'gm'));
}

/** Reads `LOCKSPACE_locks`: the inodes of all locks with the state granted (2) and no mode (-1). */
export function filesWithoutMode(locks: string): readonly bigint[] {
  return inodesIn(locks, new RegExp(`^(?:\\S+ ){7}2 -1 .*"${fileLock}`, 'gm'));
}

function inodesIn(text: string, pattern: RegExp): readonly bigint[] {
  return Array.from(text.matchAll(pattern), ([, inode]) => BigInt(`0x${inode}`));
}

/**
 * Tells gfs2 to release all such locks of a filesystem after their current use. Returns how many there are.
 *
 * @param filesystem its name in /sys/fs/gfs2, such as `pool:4f1b2c`.
 * @throws Error if debugfs is not mounted, or gfs2 refuses.
 */
export function repairLockModes(filesystem: string, sys: string = hostPaths.sys): number {
  const [, lockspace] = filesystem.split(':');
  // A filesystem of this host alone has no lockspace.
  if (lockspace === undefined) return 0;
  const folder = `${sys}/kernel/debug/dlm`;
  if (!existsSync(folder)) throw new Error(`${folder} is missing. Mount debugfs in ${sys}/kernel/debug`);
  const inodes = new Set([
    ...waitingFiles(readText(`${folder}/${lockspace}_waiters`) ?? ''),
    ...filesWithoutMode(readText(`${folder}/${lockspace}_locks`) ?? ''),
  ]);
  return [...inodes].filter((inode) => requestRelease(`${sys}/fs/gfs2/${filesystem}`, inode)).length;
}

/** Returns false if gfs2 has dropped the lock meanwhile. */
function requestRelease(folder: string, inode: bigint): boolean {
  try {
    // gfs2 handles this like a request of another host for exclusive access.
    writeFileSync(`${folder}/demote_rq`, `2:${inode} EX`);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return false;
    throw error;
  }
}
