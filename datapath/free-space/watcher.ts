/**
 * The watcher of free space. One runs on each host while disks are written. It pauses disks before their
 * filesystem is full, so that guests see no error, and resumes them when there is free space. It also serves
 * disks again that a dead call left without service, and shares the budget for their caches.
 *
 * The watcher stores no state, because the folders of the disks show if they are paused. So a new watcher
 * continues the work of one that was killed.
 */
import { closeSync, ftruncateSync, rmSync, watch, writeSync } from 'node:fs';
import { setPriority } from 'node:os';
import { basename, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { getSystemErrorMessage } from 'node:util';
import { lock, tryLock } from '../../src/locks/flock.ts';
import { posix } from '../../src/posix/index.ts';
import { log, logFor } from '../../src/posix/log.ts';
import { listFolder, spareFromOomKiller } from '../../src/proc.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { isAnyCallAtWork } from '../disks/activation-state.ts';
import { moveHelperToScope } from '../disks/scope.ts';
import { listLostDisks } from '../schemes/lost-disks.ts';
import { listClosing } from './closing.ts';
import { isCurrentFile, noteGeneration, openWatchFile, watchPaths } from './paths.ts';
import { letRequestsPass, pauseDisk, resumeIdleDisk, serveIdleDisk } from './pause.ts';
import { rest } from './processor-share.ts';
import { freeSpaceReader } from './read-space.ts';
import { followCacheBudget } from './share-caches.ts';
import { arrayThresholds, pauseThresholds, type Space, untilNextCheck } from './thresholds.ts';
import { folderOf, isRunning, listWrittenDisks, type WrittenDisk } from './written-disks.ts';

/** Milliseconds between two reads of the list of disks. Calls announce new disks in addition. */
const listEvery = 1_000;
/** Milliseconds until the watcher stops after the last disk, because the next disk may come soon. */
const idleTimeout = 10_000;
/** Milliseconds between two checks of a filesystem with paused disks. */
const pausedEvery = 100;
/** Milliseconds between two checks of a filesystem that cannot be read. */
const failedEvery = 1_000;
/**
 * Milliseconds to wait for other processes, which lock the watcher's file for a moment to check if a watcher
 * runs.
 */
const lockTimeout = 500;

/** The known disks by their keys, including disks whose record was removed. */
const disks = new Map<string, WrittenDisk>();
/** The folders whose filesystems are checked. */
const watched = new Set<string>();
/** The disks that this process is serving again. */
const serving = new Set<string>();
/** The disks whose dead process was logged. */
const told = new Set<string>();
/** The paused disks whose pause this process has completed. An earlier watcher may have died half-way. */
const held = new Set<string>();
/** The disks that this process is pausing or resuming. A process that does not answer must not delay the others. */
const changing = new Set<string>();
/** Whether a disk has started since the last read of the list. It may have stopped again. */
let hasNewDisks = false;

async function main(): Promise<void> {
  logFor('free-space watcher');
  await raisePriority();
  const { watcher } = watchPaths();
  const own = openWatchFile(watcher);
  try {
    await lock(own, 'exclusive', lockTimeout, 'the watch on free space');
  } catch (error) {
    if (error instanceof PluginError && error.name === 'LockTimeout') return;
    throw error;
  }
  noteGeneration();
  ftruncateSync(own);
  writeSync(own, `${process.pid}\n`);
  onNewDisks(addNewDisks);
  void serveClosingDisks();
  void followCacheBudget(() => [...disks.values()]);
  for (let needed = performance.now(); ;) {
    list();
    if ([...disks.values()].some(isRunning) || hasNewDisks) needed = performance.now();
    // No call can find a watcher without its file, so the next call starts another.
    else if (!isCurrentFile(own, watcher)) return;
    else if (performance.now() - needed >= idleTimeout && stopIfUnneeded(own)) return;
    hasNewDisks = false;
    await rest(listEvery);
  }
}

/**
 * Disks wait for this process. So it gets priority over others, and ends neither with its caller nor when
 * memory runs out.
 */
async function raisePriority(): Promise<void> {
  try {
    await moveHelperToScope('free-space', [process.ppid, process.pid]);
  } catch (error) {
    log('error', `the watcher of free space ends with its caller: ${String(error)}`);
  }
  try {
    setPriority(-20);
  } catch {
    // Some containers do not allow that.
  }
  spareFromOomKiller(process.pid);
  // All threads need the priority, because a late check is useless on a busy host.
  const errors = listFolder('/proc/self/task').map((thread) => posix().setRealTime(Number(thread), true));
  const error = errors.find((errno) => errno !== 0);
  if (error !== undefined) {
    const why = getSystemErrorMessage(-error);
    log('warning', `the watcher of free space has no precedence over other processes: ${why}`);
  }
}

function onNewDisks(listener: () => void): void {
  const { folder, told } = watchPaths();
  try {
    watch(folder, (_, name) => {
      if (name === basename(told)) listener();
    }).on('error', () => {});
  } catch {
    // The list of disks is read every second anyway.
  }
}

/** Reads only the disks that calls have announced, because a migrating guest needs the processor at this moment. */
function addNewDisks(): void {
  const { newDisks } = watchPaths();
  const keys = listFolder(newDisks);
  if (keys.length === 0) return;
  hasNewDisks = true;
  for (const key of keys) rmSync(join(newDisks, key), { force: true });
  add(listWrittenDisks(keys));
}

/** Remembers disks, and starts to watch their folders. */
function add(found: readonly WrittenDisk[]): void {
  for (const disk of found) disks.set(disk.key, disk);
  for (const folder of new Set(found.map(folderOf))) if (!watched.has(folder)) void watchFolder(folder);
}

/** Updates the list of known disks. */
function list(): void {
  const listed = listWrittenDisks();
  add(listed);
  const keys = new Set(listed.map(({ key }) => key));
  for (const disk of disks.values()) {
    if (!keys.has(disk.key) && !isRunning(disk)) disks.delete(disk.key);
  }
  for (const disk of listed) void serve(disk);
  endLostDisks();
}

/** Lets a paused disk be unplugged. */
async function serveClosingDisks(): Promise<never> {
  for (;;) {
    await rest(listEvery);
    try {
      const paused = [...disks.values()].filter((disk) => disk.isPaused());
      if (paused.length > 0) await Promise.all((await listClosing(paused)).map(letRequestsPass));
    } catch (error) {
      log('error', `the watcher of free space cannot check which VMs shut down: ${String(error)}`);
    }
  }
}

/** Fails the requests of each disk whose process has died while the disk is in use, and logs that once. */
function endLostDisks(): void {
  const lost = listLostDisks();
  for (const { key, path, failRequests } of lost) {
    if (told.has(key)) continue;
    told.add(key);
    log(
      'error',
      `the process of the running disk ${path} has died. Its VM gets I/O errors. Force the VM to shut down, then start it`,
    );
    try {
      failRequests();
    } catch (error) {
      log('error', `the requests of the disk ${path} still wait: ${String(error)}`);
    }
  }
  for (const key of told) if (!lost.some((disk) => disk.key === key)) told.delete(key);
}

/** Serves a disk again that a dead call left without service. */
async function serve(disk: WrittenDisk): Promise<void> {
  if (serving.has(disk.key)) return;
  serving.add(disk.key);
  try {
    await serveIdleDisk(disk);
  } catch (error) {
    log('error', `the disk ${disk.path} is not served again yet: ${String(error)}`);
  } finally {
    serving.delete(disk.key);
  }
}

/** Checks a folder's filesystem while it has disks. A storage that hangs blocks only this loop. */
async function watchFolder(folder: string): Promise<void> {
  watched.add(folder);
  const readSpace = freeSpaceReader(folder);
  for (;;) {
    const space = await readSpace();
    const here = [...disks.values()].filter((disk) => folderOf(disk) === folder);
    if (here.length === 0) break;
    let wait = failedEvery;
    try {
      if (space !== undefined) wait = pauseOrResume(space, here);
    } catch (error) {
      log('error', `the watcher of free space cannot check the disks in ${folder}: ${String(error)}`);
    }
    await rest(wait);
  }
  watched.delete(folder);
}

/**
 * Pauses or resumes the disks of a filesystem.
 *
 * @returns milliseconds until the next check.
 */
function pauseOrResume(space: Space, here: readonly WrittenDisk[]): number {
  const { low, high } = pauseThresholds(space.total);
  const paused = here.filter((disk) => disk.isPaused());
  for (const { key } of here.filter((disk) => !paused.includes(disk))) held.delete(key);
  if (space.free < low) {
    const open = here.filter(({ key }) => !held.has(key));
    for (const disk of open) void change(disk, () => pause(disk, space));
    return open.length === 0 ? pausedEvery : untilNextCheck(space);
  }
  if (paused.length === 0) return untilNextCheck(space);
  if (space.free >= high) for (const disk of paused) void change(disk, () => resume(disk, space));
  return Math.min(pausedEvery, untilNextCheck(space));
}

async function change(disk: WrittenDisk, work: () => Promise<void>): Promise<void> {
  if (changing.has(disk.key)) return;
  changing.add(disk.key);
  const began = performance.now();
  try {
    await work();
  } catch (error) {
    log('error', `the watcher of free space cannot reach the disk ${disk.path}: ${String(error)}`);
  }
  // Calls need the state of a disk, too, while its process is slow.
  await sleep(performance.now() - began);
  changing.delete(disk.key);
}

async function pause(disk: WrittenDisk, { free, total, array }: Space): Promise<void> {
  if (!(await pauseDisk(disk))) return;
  held.add(disk.key);
  const why =
    array === undefined
      ? `because its storage has only ${mebibytes(free)} of ${mebibytes(total)} left; it resumes by itself when there are ${mebibytes(pauseThresholds(total).high)}: destroy snapshots or volumes, or grow the SR`
      : `because the array has only ${mebibytes(array.free ?? 0)} left for the LUN ${array.lun}; it resumes by itself when there are ${mebibytes(arrayThresholds(total).high)}: add space to the LUN's pool on the array`;
  log('warning', `the disk ${disk.path} is paused, ${why}`);
}

async function resume(disk: WrittenDisk, { free }: Space): Promise<void> {
  held.delete(disk.key);
  if (await resumeIdleDisk(disk))
    log('warning', `the disk ${disk.path} resumes: its storage has ${mebibytes(free)} left`);
}

function mebibytes(bytes: number): string {
  return `${Math.floor(bytes / 2 ** 20)} MiB`;
}

/**
 * Stops the watch if no disk needs it.
 *
 * A call that needs a watcher locks the gate, and holds its disk's state before and after that. So either
 * this function sees the call, or the call sees that there is no watcher.
 *
 * @param own the lock of the watch, which is released then.
 */
function stopIfUnneeded(own: number): boolean {
  const gate = openWatchFile(watchPaths().gate);
  try {
    if (!tryLock(gate, 'exclusive') || isAnyCallAtWork()) return false;
    list();
    if ([...disks.values()].some(isRunning)) return false;
    closeSync(own);
    return true;
  } finally {
    closeSync(gate);
  }
}

// Exits at once, because Node would wait for checks that hang.
void main().then(
  () => posix().exit(0),
  (error: unknown) => {
    log('error', `the watcher of free space failed: ${String(error)}`);
    posix().exit(1);
  },
);
