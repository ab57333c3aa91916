/**
 * Pauses disks that QEMU serves: the front node gets a limit of one written byte a second. Reads, flushes and commands continue. The first
 * write still passes, and so do the waiting ones whenever QEMU changes its nodes. The headroom covers them.
 */
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { log } from '../../src/posix/log.ts';
import { processState } from '../../src/proc.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { processPaths } from '../disks/paths.ts';
import { isProcessOf, signalProcess } from '../disks/process.ts';
import { hasWaitingWrites } from '../preloaded/library.ts';
import { frontObject, frontOptions } from './block-nodes.ts';
import { hasFront, topNode } from './graph.ts';
import type { ServedDisk } from './live-disk.ts';
import { type Qmp, QmpRefusal, withQmp } from './qmp.ts';

/** Milliseconds for the process to answer. Other disks of the filesystem wait for the watcher meanwhile. */
const limit = 5_000;

/** Whether a process is stopped. The watchers of earlier versions pause disks by SIGSTOP. */
export function isStopped(pid: number): boolean {
  return processState(pid) === 'T';
}

export function isPaused({ key, pid }: ServedDisk): boolean {
  return existsSync(processPaths(key).paused) || isStopped(pid);
}

/** Holds the writes of a disk. Returns false, and logs the reason, if that is not possible now. */
export async function pauseWrites(disk: ServedDisk): Promise<boolean> {
  const { key, pid } = disk;
  if (!isProcessOf(key, pid)) return false;
  // Only a signal reaches a process whose folder someone has removed.
  if (!existsSync(processPaths(key).qmp)) return signalProcess(key, pid, 'SIGSTOP');
  // Write the mark first, because a paused disk without a mark would never resume.
  writeFileSync(processPaths(key).paused, '', { mode: 0o600 });
  let isLimited = false;
  const isHeld = await command(disk, 'be paused', async (qmp) => {
    isLimited = await hasFront(qmp);
    if (isLimited) await setLimit(qmp, 1);
    else signalProcess(key, pid, 'SIGSTOP');
  });
  // This also flushes the image's tables, from which garbage collection learns what a merge frees.
  if (isHeld && isLimited) await letWritesPass(disk);
  return isHeld;
}

/** Lets a disk write again. Returns false if that is not possible now. */
export async function resumeWrites(disk: ServedDisk): Promise<boolean> {
  const { key, pid } = disk;
  const { paused } = processPaths(key);
  // Always sent, because the kernel may not show a recent SIGSTOP yet.
  if (!signalProcess(key, pid, 'SIGCONT')) return false;
  if (!existsSync(paused)) return true;
  if (hasWaitingWrites(pid)) return false;
  const hasResumed = await command(disk, 'resume yet', async (qmp) => {
    if (!(await hasFront(qmp))) return;
    await setLimit(qmp, 0);
    await releaseWaiting(key, qmp);
  });
  if (hasResumed) rmSync(paused, { force: true });
  return hasResumed;
}

/** Lets the writes pass that wait now. */
export async function letWritesPass(disk: ServedDisk): Promise<void> {
  if (isStopped(disk.pid) || hasWaitingWrites(disk.pid)) return;
  await command(disk, 'complete its requests', (qmp) => releaseWaiting(disk.key, qmp));
}

async function setLimit(qmp: Qmp, bytes: number): Promise<void> {
  await qmp.execute('qom-set', { path: frontObject.id, property: 'limits', value: { 'bps-write': bytes } });
}

/** A new limit does not wake the waiting requests. But QEMU completes them before it reopens a node. */
async function releaseWaiting(key: string, qmp: Qmp): Promise<void> {
  try {
    await qmp.execute('blockdev-reopen', {
      options: [frontOptions(false, existsSync(processPaths(key).noTrims), await topNode(qmp))],
    });
  } catch (error) {
    // The requests have passed also if the flush after them fails.
    if (!(error instanceof QmpRefusal)) throw error;
  }
}

async function command(
  { key, path, pid }: ServedDisk,
  what: string,
  work: (qmp: Qmp) => Promise<void>,
): Promise<boolean> {
  signalProcess(key, pid, 'SIGCONT');
  try {
    await withQmp(processPaths(key).qmp, limit, work);
    return true;
  } catch (error) {
    if (!(error instanceof QmpRefusal || error instanceof PluginError)) throw error;
    log('warning', `the disk ${path} cannot ${what}: ${error.message}`);
    return false;
  }
}
