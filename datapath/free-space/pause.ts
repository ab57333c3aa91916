/** The watcher's changes of disks. The watcher is no call on them. */
import { existsSync } from 'node:fs';
import { PluginError } from '../../src/smapi/errors.ts';
import { type ActivationRecord, withActivationState } from '../disks/activation-state.ts';
import { processPaths } from '../disks/paths.ts';
import { listWrittenDisks, type WrittenDisk } from './written-disks.ts';

/**
 * Pauses a disk. Skips a disk with a call at work, because that call needs the disk's process. Also skips a
 * disk whose server is starting or stopping.
 *
 * @returns whether the disk's writes are certainly held now.
 */
export async function pauseDisk(disk: WrittenDisk): Promise<boolean> {
  return await unlessAtWork(disk, async (record) => {
    const { nbd, folder } = processPaths(disk.key);
    // Someone may have emptied the folder of records. The disk's own folder has the socket until its process
    // is stopped.
    const serves = record === undefined ? !existsSync(folder) : record.domains.length > 0;
    if (!serves || (existsSync(folder) && !existsSync(nbd))) return false;
    return await disk.pause();
  });
}

/**
 * Resumes a disk. Skips a disk with a call at work, because that call resumes it.
 *
 * @returns whether this call has resumed the disk.
 */
export async function resumeIdleDisk(disk: WrittenDisk): Promise<boolean> {
  if (!disk.isPaused()) return false;
  return await unlessAtWork(disk, () => disk.resume());
}

/** Lets the waiting requests of a paused disk pass. Skips a disk with a call at work, because that call resumes it. */
export async function letRequestsPass(disk: WrittenDisk): Promise<void> {
  await unlessAtWork(disk, async () => {
    if (disk.isPaused()) await disk.letPass();
    return true;
  });
}

/**
 * Serves a disk again if a call died while it had the disk's map suspended, because the disk's users wait. Skips a disk with
 * a call at work, because that call does the same.
 */
export async function serveIdleDisk(disk: WrittenDisk): Promise<void> {
  const { growing, switching } = processPaths(disk.key);
  if (disk.pid === undefined || !(existsSync(growing) || existsSync(switching))) return;
  await unlessAtWork(disk, async () => {
    // A call may have changed the record since the disk was listed.
    await listWrittenDisks([disk.key])[0]?.serveAgain();
    return true;
  });
}

/** Skips a disk with a call at work, and one that waits for space, because the change flushes its tables. */
export async function setIdleCachePart(disk: WrittenDisk, part: number): Promise<boolean> {
  return await unlessAtWork(disk, async (record) => {
    // The disk may have stopped and started again since it was listed.
    const [current] = listWrittenDisks([disk.key]);
    if (current === undefined || record?.domains.length === 0 || current.waitsForSpace()) return false;
    return await current.setCachePart(part);
  });
}

async function unlessAtWork(
  { key, path }: WrittenDisk,
  work: (record: ActivationRecord | undefined) => Promise<boolean>,
): Promise<boolean> {
  const isAny = (_: ActivationRecord): _ is ActivationRecord => true;
  try {
    return await withActivationState(key, path, isAny, (state) => work(state.read()), 0);
  } catch (error) {
    if (error instanceof PluginError && error.name === 'LockTimeout') return false;
    throw error;
  }
}
