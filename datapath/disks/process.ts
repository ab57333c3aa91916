/**
 * The processes that serve disks. Each one keeps the file `alive` in its disk's folder open, which identifies
 * it.
 */
import { rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { hostPaths } from '../../src/host-paths.ts';
import { linkTarget, listFolder, listProcesses, openFiles, readText } from '../../src/proc.ts';
import { waitUntil } from '../../src/wait.ts';
import { processPaths } from './paths.ts';

/** The descriptor that a disk's process usually has for its `alive` file. */
const aliveDescriptor = 3;

/**
 * Finds the process of a disk: it has the disk's `alive` file open, even if that was deleted.
 *
 * @param hint the process that was started for the disk.
 */
export function findProcess(key: string, hint?: number): number | undefined {
  if (hint !== undefined && isProcessOf(key, hint)) return hint;
  return listProcesses().find((pid) => pid !== process.pid && isProcessOf(key, pid));
}

/** Whether a process of QEMU serves a disk. Reads only one descriptor of each process, because QEMU keeps its number. */
export function hasQemuProcess(key: string): boolean {
  const { alive } = processPaths(key);
  const names = [alive, `${alive} (deleted)`];
  return listProcesses().some((pid) =>
    names.includes(linkTarget(`/proc/${pid}/fd/${aliveDescriptor}`) ?? ''),
  );
}

/** Lists the processes that serve disks of this host, including those without a record. */
export function listDiskProcesses(): readonly number[] {
  const folder = `${join(hostPaths.run, 'disk')}/`;
  const isAlive = (path: string | undefined): boolean =>
    path?.startsWith(folder) === true &&
    /^[0-9a-f]{32}\/alive( \(deleted\))?$/.test(path.slice(folder.length));
  return listProcesses().filter((pid) => isAlive(linkTarget(`/proc/${pid}/fd/${aliveDescriptor}`)));
}

/** Whether a process serves a disk. Another process may have its number by now. */
export function isProcessOf(key: string, pid: number): boolean {
  const { alive } = processPaths(key);
  const isAlive = (target: string | undefined): boolean =>
    target === alive || target === `${alive} (deleted)`;
  // The usual descriptor comes first, because reading all of them takes longer.
  return isAlive(linkTarget(`/proc/${pid}/fd/${aliveDescriptor}`)) || openFiles(pid).some(isAlive);
}

/**
 * Whether a process has the file at this path open as an image. An image outside an SR is also its own lock
 * file, and a descriptor that only holds the lock does not count.
 */
export function hasOpen(pid: number, path: string): boolean {
  const wanted = statSync(path, { bigint: true, throwIfNoEntry: false });
  return (
    wanted !== undefined &&
    listFolder(`/proc/${pid}/fd`).some((fd) => {
      const found = statSync(`/proc/${pid}/fd/${fd}`, { bigint: true, throwIfNoEntry: false });
      return found?.dev === wanted.dev && found.ino === wanted.ino && !isFlocked(pid, fd);
    })
  );
}

/** Whether a process holds a flock(2) lock by a descriptor. QEMU's own locks are of another kind. */
function isFlocked(pid: number, fd: string): boolean {
  return /^lock:.*\bFLOCK\b/m.test(readText(`/proc/${pid}/fdinfo/${fd}`) ?? '');
}

/** Sends a signal to a disk's process. Returns false if the process has ended. */
export function signalProcess(key: string, pid: number, name: NodeJS.Signals): boolean {
  if (!isProcessOf(key, pid)) return false;
  try {
    process.kill(pid, name);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ESRCH') return false;
    throw error;
  }
}

/** Kills a disk's process. Loses its unwritten data. */
export async function killProcess(key: string, pid: number): Promise<void> {
  signalProcess(key, pid, 'SIGKILL');
  await waitForExit(key, pid, 5_000);
}

/**
 * Waits until a process has ended and released its locks. Returns false after the timeout. A zombie counts as
 * ended, because its files are closed.
 */
export async function waitForExit(key: string, pid: number, timeout: number): Promise<boolean> {
  const hasLocks = (): boolean => isProcessOf(key, pid) || (!hasReleasedLocks(key) && isExiting(pid));
  return await waitUntil(() => !hasLocks(), { timeout, every: 20, atFirst: 1 });
}

/** Removes the files of a disk's process after it has ended. */
export function removeProcessFiles(key: string): void {
  rmSync(processPaths(key).folder, { recursive: true, force: true });
}

/** Whether a process has released its locks at its exit; see preloaded/early-release.cc. */
function hasReleasedLocks(key: string): boolean {
  return (statSync(processPaths(key).alive, { throwIfNoEntry: false })?.size ?? 0) > 0;
}

/** Whether a process still has running threads, although it shows no open files any more. */
function isExiting(pid: number): boolean {
  const states = listFolder(`/proc/${pid}/task`).map((thread) => threadState(pid, thread));
  return states.some((state) => state !== undefined && state !== 'Z' && state !== 'X');
}

/** proc(5): the state is behind the name in brackets. */
function threadState(pid: number, thread: string): string | undefined {
  return /\) (\S)/.exec(readText(`/proc/${pid}/task/${thread}/stat`) ?? '')?.[1];
}
