import { statfsSync } from 'node:fs';
import { constants } from 'node:os';
import { posix } from '../posix/index.ts';
import { PluginError } from '../smapi/errors.ts';
import { waitUntil } from '../wait.ts';
import { localLocks } from './holder.ts';

const LOCK_SH = 1;
const LOCK_EX = 2;
const LOCK_NB = 4;
/** GFS2_MAGIC of linux/magic.h. */
const gfs2Magic = 0x01161970;

/** `shared` allows other shared locks; `exclusive` allows none. */
export type LockMode = 'shared' | 'exclusive';

/**
 * Tries to lock an open file with flock(2), without waiting.
 *
 * The lock belongs to the open file description. It lasts until all its descriptors are closed, including
 * those that another process or the kernel (a loop device) inherited. On gfs2, the lock holds in the whole
 * cluster. The lock of a lost host is released only after that host was fenced.
 *
 * Do not request a lock that this host already holds in a conflicting mode. If another host waits for such a
 * lock, gfs2 blocks all further requests here, even those that ask not to wait, and they cannot be killed
 * (seen on Linux 6.1). So this function first checks the local locks.
 *
 * @param fd has no lock yet.
 * @returns whether the lock was taken.
 */
export function tryLock(fd: number, mode: LockMode): boolean {
  const isRefused =
    isOnGfs2(fd) && localLocks(fd).some((held) => held.mode === 'exclusive' || mode === 'exclusive');
  return !isRefused && tryLockUnchecked(fd, mode);
}

/**
 * Whether a file is on gfs2. Only there the check of local locks is necessary. It is expensive, because the
 * kernel takes 10 ms and more to show /proc/locks (an RCU grace period).
 */
function isOnGfs2(fd: number): boolean {
  try {
    return statfsSync(`/proc/self/fd/${fd}`).type === gfs2Magic;
  } catch {
    // Without /proc, no locks are visible either.
    return false;
  }
}

/**
 * Tries to lock a file without the check of local locks. Only for callers that know that this host does not
 * hold the lock.
 *
 * @returns whether the lock was taken.
 */
export function tryLockUnchecked(fd: number, mode: LockMode): boolean {
  const errno = posix().flock(fd, (mode === 'shared' ? LOCK_SH : LOCK_EX) | LOCK_NB);
  if (errno === 0) return true;
  if (errno === constants.errno.EWOULDBLOCK) return false;
  throw new PluginError('LockFailed', `A file could not be locked: flock answered errno ${errno}.`);
}

/** Whether no process on any host holds an exclusive lock on an open file. */
export function isShareable(fd: number): boolean {
  const held = isOnGfs2(fd) ? localLocks(fd) : [];
  // The local locks already show the mode. A further request could block; see tryLock.
  return held.length > 0 ? held.every(({ mode }) => mode === 'shared') : tryLockUnchecked(fd, 'shared');
}

/**
 * Locks an open file with flock(2), and tries again until the timeout.
 *
 * flock itself is unfair. So the waits between tries grow from 1 to 20 ms, or further on a slow host.
 * They have a random part, so that hosts in a tight loop take turns.
 *
 * @param timeout milliseconds. The lock of a host that cannot be fenced never becomes free.
 * @param what the protected thing, for the message.
 * @throws PluginError `LockTimeout` after the timeout.
 */
export async function lock(fd: number, mode: LockMode, timeout: number, what: string): Promise<void> {
  if (await waitUntil(() => tryLock(fd, mode), { timeout, every: 20, atFirst: 1, isContended: true })) return;
  throw new PluginError(
    'LockTimeout',
    `${await describeHolder(fd)} has held ${what} for ${timeout} ms. Check if it is busy or waits for a fence, and try again.`,
  );
}

async function describeHolder(fd: number): Promise<string> {
  const { programName } = await import('../proc.ts');
  const pid = localLocks(fd)[0]?.pid;
  return pid === undefined
    ? 'Another host or process'
    : `Process ${pid} (${programName(pid) ?? '?'}) of this host`;
}
