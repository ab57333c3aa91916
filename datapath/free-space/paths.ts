/**
 * The files of the watcher of free space, in `<run>/free-space/`:
 *
 *   watcher  locked exclusively by the watcher while it runs; contains its process ID
 *   kind     the generation of the watcher, and its process ID; absent for the first generation
 *   gate     locked by a call that makes sure that a watcher runs, and by a watcher that decides to stop
 *   new/KEY  names a new disk, so that the watcher need not read the records of all others
 *   told     written when there is a new disk, so that the watcher sees the disk at once
 *   log      the output of the watcher, which is empty unless it failed
 */

import { closeSync, fstatSync, openSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { hostPaths } from '../../src/host-paths.ts';
import { tryLock } from '../../src/locks/flock.ts';
import { makeHostFolder } from '../../src/own-folder.ts';
import { processState, readText } from '../../src/proc.ts';
import { tryRead } from '../../src/try-read.ts';

export interface WatchPaths {
  readonly folder: string;
  readonly watcher: string;
  readonly gate: string;
  readonly told: string;
  readonly newDisks: string;
  readonly log: string;
}

export function watchPaths(): WatchPaths {
  const folder = join(hostPaths.run, 'free-space');
  return {
    folder,
    watcher: join(folder, 'watcher'),
    gate: join(folder, 'gate'),
    told: join(folder, 'told'),
    newDisks: join(folder, 'new'),
    log: join(folder, 'log'),
  };
}

/** Opens one of the files for a lock. */
export function openWatchFile(file: string): number {
  makeHostFolder(watchPaths().folder);
  return openSync(file, 'a', 0o600);
}

/** Whether an open file still has its name. */
export function isCurrentFile(fd: number, file: string): boolean {
  return statSync(file, { throwIfNoEntry: false })?.ino === fstatSync(fd).ino;
}

/**
 * Whether a watcher runs. A killed watcher can keep its lock while the kernel waits for storage that hangs,
 * but it does nothing any more.
 */
export function isFreeSpaceWatched(): boolean {
  const fd = tryRead(() => openSync(watchPaths().watcher, 'r'));
  if (fd === undefined) return false;
  try {
    if (tryLock(fd, 'shared')) return false;
    const pid = Number(readText(watchPaths().watcher));
    return !(pid > 0) || !['Z', 'X', undefined].includes(processState(pid));
  } finally {
    closeSync(fd);
  }
}

/** Changes when an upgrade must replace the watcher. Otherwise, it lives for as long as any disk is written. */
const generation = 4;

export function noteGeneration(): void {
  writeFileSync(join(watchPaths().folder, 'kind'), `${generation} ${process.pid}\n`, { mode: 0o600 });
}

/** The process of a running watcher of an earlier generation. */
export function findOutdatedWatcher(): number | undefined {
  const pid = Number(readText(watchPaths().watcher));
  const [kind = 0, noted] = (readText(join(watchPaths().folder, 'kind')) ?? '').split(' ').map(Number);
  return pid > 0 && isFreeSpaceWatched() && (noted !== pid || kind < generation) ? pid : undefined;
}
