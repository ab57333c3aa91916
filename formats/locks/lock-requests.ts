/**
 * Lets background work release a lock early. A merge may take hours, but a disk must start at once.
 *
 * The holder of a lock cannot see whether another host needs it. So a process requests the lock by a file beside the lock file.
 */
import { existsSync, lstatSync, rmSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { type FileLock, tryLockFile } from './lock-file.ts';
import { requestFile } from './request-files.ts';

/** Milliseconds in which the holder must see the request and stop its command. */
const timeout = 10_000;
/** Milliseconds between checks at most. The first checks come sooner, because a suspended guest may wait. */
const interval = 50;

/** Whether another process has requested a lock. */
export function isRequested(lock: FileLock): boolean {
  return existsSync(requestFile(lock.file));
}

/**
 * Releases a lock, and removes its file and any request. If a command that has inherited the lock still runs, the file stays. A command
 * can outlive its signal while the kernel blocks it.
 */
export function releaseAndRemove(lock: FileLock): void {
  lock[Symbol.dispose]();
  const free = tryLockFile(lock.file, 'find');
  if (typeof free !== 'object') return;
  rmSync(requestFile(free.file), { force: true });
  free.remove();
}

/**
 * Requests a lock, and waits until its file is removed.
 *
 * @param isOver checks after the timeout whether the lock has become free, although its file still exists.
 * @returns false if the holder has not released the lock.
 */
export async function requestLock(file: string, isOver: () => boolean): Promise<boolean> {
  const request = requestFile(file);
  const end = performance.now() + timeout;
  for (let wait = 2; lstatSync(file, { throwIfNoEntry: false }) !== undefined; wait *= 1.3) {
    // Another process may have taken the lock meanwhile, and removed the request of before.
    if (!existsSync(request)) writeFileSync(request, '', { mode: 0o600 });
    if (performance.now() >= end) {
      rmSync(request, { force: true });
      return isOver();
    }
    await sleep(Math.min(wait, interval));
  }
  rmSync(request, { force: true });
  return true;
}
