/**
 * Controls the vhd-util that merges two images below a running disk, for a garbage collector.
 *
 * vhd-util and the garbage collector have the disk's file `merging` open, and keep it locked while one of
 * them may write. So a call that holds the disk's state can stop the merge, even if the garbage collector has
 * died.
 */
import { closeSync, constants, fstatSync, ftruncateSync, openSync, writeSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { tryLock } from '../../src/locks/flock.ts';
import { log } from '../../src/posix/log.ts';
import { listProcesses, openFiles } from '../../src/proc.ts';
import { programOf, tapdiskPaths } from './paths.ts';

const program = 'vhd-util';
/** Milliseconds for a killed vhd-util to end, and for its garbage collector to notice. */
const limit = 5_000;

/**
 * Locks the right to write below a disk. First stops a vhd-util whose garbage collector has died.
 *
 * @returns a descriptor that vhd-util must inherit; undefined if a running garbage collector has the lock.
 */
export async function lockWriter(key: string): Promise<number | undefined> {
  const { merging } = tapdiskPaths(key);
  const fd = openSync(merging, constants.O_RDWR | constants.O_CREAT, 0o600);
  if (!tryLock(fd, 'exclusive')) {
    const others = listHolders(merging).filter((pid) => pid !== process.pid);
    const isOrphan = others.every((pid) => programOf(pid) === program);
    if (isOrphan) await stopWriter(key);
    if (!isOrphan || !tryLock(fd, 'exclusive')) {
      closeSync(fd);
      return undefined;
    }
  }
  ftruncateSync(fd);
  return fd;
}

/** Whether another call has stopped the merge of this lock, because it needed the disk or its images. */
export function wasStopped(fd: number): boolean {
  return fstatSync(fd).size > 0;
}

/** Whether a process may be writing below a disk. */
export function hasWriter(key: string): boolean {
  const fd = openMark(key);
  if (fd === undefined) return false;
  try {
    return !tryLock(fd, 'exclusive');
  } finally {
    closeSync(fd);
  }
}

/**
 * Stops the merge below a disk. The child hides unfinished data of the parent, and the next merge writes it
 * again.
 */
export async function stopWriter(key: string): Promise<void> {
  const { merging } = tapdiskPaths(key);
  const fd = openMark(key);
  if (fd === undefined) return;
  try {
    for (const end = performance.now() + limit; !tryLock(fd, 'exclusive');) {
      if (fstatSync(fd).size === 0) writeSync(fd, 'ended');
      for (const pid of listHolders(merging)) {
        if (programOf(pid) === program) kill(pid);
      }
      if (performance.now() >= end) {
        log('warning', `a merge below a running disk has not ended yet: ${merging} is locked`);
        return;
      }
      await sleep(5);
    }
  } finally {
    closeSync(fd);
  }
}

function openMark(key: string): number | undefined {
  try {
    return openSync(tapdiskPaths(key).merging, constants.O_RDWR);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw error;
  }
}

function listHolders(file: string): readonly number[] {
  return listProcesses().filter((pid) => openFiles(pid).includes(file));
}

function kill(pid: number): void {
  try {
    process.kill(pid, 'SIGKILL');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
  }
}
