/** Keeps a watcher of free space running while disks are written. */
import { closeSync, ftruncateSync, openSync, rmSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { waitsFor } from '../../src/call/deadline.ts';
import { ownNode } from '../../src/commands/own-node.ts';
import { hostPaths } from '../../src/host-paths.ts';
import { lock } from '../../src/locks/flock.ts';
import { makeHostFolder } from '../../src/own-folder.ts';
import { readText } from '../../src/proc.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { findOutdatedWatcher, isFreeSpaceWatched, openWatchFile, watchPaths } from './paths.ts';
import { isRunning, listWrittenDisks } from './written-disks.ts';

/** Milliseconds to wait for another call that starts the watcher. */
const gateTimeout = 70_000;
/** Milliseconds for the watcher to start, also on a host that starts many VMs at once. */
const startTimeout = 60_000;

/**
 * Restarts the watcher if it was killed, for example because the host has no memory left. Disks may be paused
 * at that moment. Ends when the watcher exits with success, or if someone has removed its folder.
 */
const supervisor = `
GFS2_SR_RUN_DIR=$1 UV_THREADPOOL_SIZE=64
export GFS2_SR_RUN_DIR UV_THREADPOOL_SIZE
shift
until "$@"; do
  [ -d "$GFS2_SR_RUN_DIR/free-space" ] || exit 0
  sleep 0.2
done`;

/**
 * Makes sure that the watcher runs until the caller has finished. The caller holds the state of a disk that
 * will be written.
 *
 * @throws PluginError `WatcherFailed`, `LockTimeout`.
 */
export async function ensureFreeSpaceWatcher(): Promise<void> {
  const { watcher, gate } = watchPaths();
  const held = openWatchFile(gate);
  try {
    waitsFor('the watcher of free space to start', gateTimeout + startTimeout);
    await lock(held, 'exclusive', gateTimeout, 'the start of the watcher of free space');
    const outdated = findOutdatedWatcher();
    if (outdated !== undefined) killWatcher(outdated);
    else if (isFreeSpaceWatched()) return;
    // The process that holds its lock was killed, but the kernel has not ended it yet.
    rmSync(watcher, { force: true });
    await startWatcher();
  } finally {
    closeSync(held);
  }
}

/**
 * Starts the watcher again if it and its supervisor were both killed while disks are written, or after an upgrade.
 *
 * @throws as ensureFreeSpaceWatcher.
 */
export async function restoreFreeSpaceWatcher(): Promise<void> {
  const isMissing = !isFreeSpaceWatched() || findOutdatedWatcher() !== undefined;
  if (isMissing && listWrittenDisks().some(isRunning)) await ensureFreeSpaceWatcher();
}

/** Kills the supervisor first, because it would start its own version again. */
function killWatcher(pid: number): void {
  const parent = Number(/^PPid:\s*(\d+)/m.exec(readText(`/proc/${pid}/status`) ?? '')?.[1]);
  const commandOf = (each: number): string => readText(`/proc/${each}/cmdline`) ?? '';
  const isOurs = (each: number): boolean => /\/watcher\.(cjs|ts)\0/.test(commandOf(each));
  for (const each of [parent, pid].filter(isOurs)) {
    try {
      process.kill(each, 'SIGKILL');
    } catch {
      // It has ended by itself.
    }
  }
}

/** Tells the watcher of a new disk, which has a record. */
export function notifyWatcher(key: string): void {
  const { told, newDisks } = watchPaths();
  makeHostFolder(newDisks);
  closeSync(openWatchFile(join(newDisks, key)));
  const fd = openWatchFile(told);
  try {
    // An event needs a change, so a byte is written.
    ftruncateSync(fd);
    writeSync(fd, '\n');
  } finally {
    closeSync(fd);
  }
}

async function startWatcher(): Promise<void> {
  const source = import.meta.filename.endsWith('.ts') ? 'ts' : 'cjs';
  const program = [...ownNode(), join(import.meta.dirname, `watcher.${source}`)];
  const { startDetached } = await import('../../src/commands/detached-process.ts');
  const output = openSync(watchPaths().log, 'w', 0o600);
  let isOver = false;
  try {
    const args = ['-c', supervisor, 'gfs2-sr-free-space', hostPaths.run, ...program];
    const { ended } = await startDetached('sh', args, { output, inherit: [] });
    void ended.then(() => {
      isOver = true;
    });
  } finally {
    closeSync(output);
  }
  for (const end = performance.now() + startTimeout; !isFreeSpaceWatched(); await sleep(5)) {
    if (!isOver && performance.now() < end) continue;
    const said = readText(watchPaths().log)?.split('\n').at(-1);
    const silence = isOver ? 'it ended without a message' : `it was not ready after ${startTimeout / 1000} s`;
    throw new PluginError(
      'WatcherFailed',
      `The process that pauses disks while their storage is full did not start (${said || silence}); see ${watchPaths().log} and the host's log, and repeat the call.`,
    );
  }
}
