/**
 * The tapdisk of a running disk. It has the image's chain open, holds the chain's locks, and serves the disk
 * by NBD.
 *
 * tap-ctl inherits the locks and passes them to tapdisk, so they last exactly as long as tapdisk.
 */
import { closeSync, existsSync, openSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { waitsFor } from '../../src/call/deadline.ts';
import { faultPoint } from '../../src/fault-point.ts';
import { makeHostFolder } from '../../src/own-folder.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { logPlace } from '../../src/systemd/logs.ts';
import { flushFile } from '../disks/flush.ts';
import { tolerate } from '../disks/lossy.ts';
import { findProcess, killProcess, waitForExit } from '../disks/process.ts';
import { moveDiskToScope } from '../disks/scope.ts';
import type { LockedChain } from '../images/chain.ts';
import { checkWrites, waitForSpace } from '../preloaded/library.ts';
import {
  minorOf,
  nbdSocket,
  programOf,
  readAnswer,
  removeOwnFiles,
  type TapdiskName,
  tapdiskPaths,
} from './paths.ts';
import { pauseByTapCtl, requireTapCtl, TapCtlError, tapCtl } from './tap-ctl.ts';

/**
 * Bytes of a disk's name in a message to tapdisk, with the final zero (`TAPDISK_MESSAGE_MAX_PATH_LENGTH`).
 */
const nameLimit = 256;
/** Milliseconds for tap-ctl to start a tapdisk or to allocate a minor, also after its caller has died. */
const startLimit = 20_000;
const flushLimit = 60_000;
/**
 * Seconds for which a tapdisk repeats a write that finds no space for a new block. This is tapdisk's maximum.
 */
const requestLimit = 65_535;

/** A tapdisk, which may be starting or ending. */
export interface Tapdisk {
  readonly pid: number;
  /** Undefined until the tapdisk has a minor. */
  readonly minor: number | undefined;
}

/**
 * Starts a tapdisk that serves a disk.
 *
 * @param chain the tapdisk inherits its locks. The caller keeps them, too.
 * @param onKnown receives the known details after each step, for the disk's record.
 * @throws PluginError `ToolMissing`, `DiskFailed`, `ImageUnusable`, `SystemdUnavailable`.
 */
export async function startTapdisk(
  key: string,
  chain: LockedChain,
  readOnly: boolean,
  onKnown: (tapdisk: Tapdisk) => void,
): Promise<TapdiskName> {
  const path = chain.images[0]?.path ?? '';
  requireTapCtl();
  requireShort(path);
  waitsFor(`the storage of the image ${path}`);
  const paths = tapdiskPaths(key);
  rmSync(paths.folder, { recursive: true, force: true });
  makeHostFolder(paths.folder);
  const alive = openSync(paths.alive, 'w', 0o600);
  let pid: number;
  let minor: number;
  try {
    pid = await ask('spawn', paths.spawned, [alive, ...chain.descriptors], path);
    onKnown({ pid, minor: undefined });
    faultPoint('activate.started');
    await requireAlive(key, pid, path);
    await moveDiskToScope(key, pid, path);
    faultPoint('activate.moved');
    minor = await ask('allocate', paths.minor, [alive], path);
    onKnown({ pid, minor });
    faultPoint('activate.allocated');
  } finally {
    closeSync(alive);
  }
  try {
    await tapCtl(['attach', ...named({ pid, minor })]);
    faultPoint('activate.attached');
    const how = ['-t', String(requestLimit), ...(readOnly ? ['-R'] : [])];
    await tapCtl(['open', ...named({ pid, minor }), '-a', `vhd:${path}`, ...how]);
  } catch (error) {
    if (!(error instanceof TapCtlError)) throw error;
    await requireAlive(key, pid, path);
    throw diskFailed(path, error.message);
  }
  const socket = nbdSocket({ pid, minor });
  if (!existsSync(socket)) throw diskFailed(path, `it has no socket ${socket}`);
  faultPoint('activate.opened');
  symlinkSync(socket, paths.nbd);
  return { pid, minor };
}

/**
 * Finds the tapdisk of a disk: the process that has the disk's `alive` file open. First waits for a tap-ctl
 * of a dead call, which may still start the tapdisk.
 *
 * @param hint the recorded details of the tapdisk.
 */
export async function findTapdisk(key: string, hint: Tapdisk | undefined): Promise<Tapdisk | undefined> {
  const end = performance.now() + startLimit;
  for (;;) {
    const pid = findProcess(key, hint?.pid);
    if (pid === undefined) return undefined;
    if (programOf(pid) !== 'tap-ctl' || performance.now() >= end) {
      return { pid, minor: hint?.minor ?? readAnswer(tapdiskPaths(key).minor) ?? minorOf(pid) };
    }
    await sleep(20);
  }
}

/** Whether a tapdisk still serves its disk. If not, it is starting or ending. */
export function isTapdiskServing(key: string, { pid, minor }: Tapdisk): boolean {
  if (minor === undefined || !existsSync(nbdSocket({ pid, minor }))) return false;
  const { nbd, folder } = tapdiskPaths(key);
  // Someone may have removed the folder. The tapdisk still serves its existing connections.
  return existsSync(nbd) || !existsSync(folder);
}

/**
 * Makes a tapdisk complete its writes, and ends it. That releases its locks.
 *
 * @param flushes whether the disk could be written. With `lossy`, a failed flush is only logged.
 * @param timeout milliseconds for the tapdisk to close the disk.
 * @throws PluginError `FlushFailed`; `DeviceInUse` if closing takes longer. The tapdisk then continues to
 * close the disk.
 */
export async function endTapdisk(
  key: string,
  { pid, minor }: Tapdisk,
  path: string,
  flushes: 'no' | 'yes' | 'lossy',
  timeout: number,
): Promise<void> {
  waitsFor(`the process ${pid} of the image ${path} to end`, timeout + flushLimit);
  const paths = tapdiskPaths(key);
  if (minor !== undefined && readAnswer(paths.minor) === undefined) {
    // Someone has removed the folder with the minor. The minor must be freed after the tapdisk has ended.
    makeHostFolder(paths.folder);
    writeFileSync(paths.minor, `${minor}\n`, { mode: 0o600 });
  }
  // Without this link, later calls know that the tapdisk is ending.
  rmSync(paths.nbd, { force: true });
  // With `lossy`, the tapdisk is killed even if this fails. It holds the image's lock, and no later call
  // would kill it.
  if (minor !== undefined) {
    await tolerate(flushes === 'lossy', () => closeDisk({ pid, minor }, path, timeout));
  }
  if (flushes !== 'no') await tolerate(flushes === 'lossy', () => flushImage(path, flushes === 'lossy'));
  // The tapdisk would end by itself, but a second later.
  await killProcess(key, pid);
  if (!(await waitForExit(key, pid, timeout))) throw stillClosing(pid, path);
  removeOwnFiles(pid);
}

/** Removes the files of a disk's tapdisk after it has ended, and frees its minor. */
export async function removeTapdiskFiles(key: string, hint: Tapdisk | undefined): Promise<void> {
  const { folder, spawned, minor: answered } = tapdiskPaths(key);
  const pid = hint?.pid ?? readAnswer(spawned);
  const minor = hint?.minor ?? readAnswer(answered);
  if (pid !== undefined) removeOwnFiles(pid);
  if (minor !== undefined) {
    try {
      await tapCtl(['free', '-m', String(minor)]);
    } catch (error) {
      // Another program has freed the minor, and its own tapdisk may use it by now.
      if (!(error instanceof TapCtlError)) throw error;
    }
  }
  rmSync(folder, { recursive: true, force: true });
}

/**
 * Makes a tapdisk pause: it completes its writes, and has no image open until {@link unpauseTapdisk}.
 *
 * @throws TapCtlError.
 */
export async function pauseTapdisk({ pid, minor }: TapdiskName): Promise<void> {
  await pauseByTapCtl(pid, minor);
}

/**
 * Makes a paused tapdisk open an image and resume.
 *
 * @param path of the new image. The tapdisk also opens its parents.
 * @throws TapCtlError.
 */
export async function unpauseTapdisk(name: TapdiskName, path: string): Promise<void> {
  requireShort(path);
  await tapCtl(['unpause', ...named(name), '-a', `vhd:${path}`]);
}

function named({ pid, minor }: TapdiskName): readonly string[] {
  return ['-p', String(pid), '-m', String(minor)];
}

/**
 * Runs a command of tap-ctl that answers with a number. The answer goes to a file, which is complete even if
 * this process dies meanwhile.
 */
async function ask(
  command: 'spawn' | 'allocate',
  file: string,
  inherit: readonly number[],
  path: string,
): Promise<number> {
  const { startDetached } = await import('../../src/commands/detached-process.ts');
  const output = openSync(file, 'w', 0o600);
  const done = new AbortController();
  try {
    // tapdisk inherits tap-ctl's environment. It gets no flushes, so each write is checked.
    const environment = { ...waitForSpace(), ...checkWrites(path) };
    const started = await startDetached('tap-ctl', [command], { output, inherit, environment });
    // This timer also keeps Node running, because a detached process does not.
    const late = sleep(startLimit, 'too long', { signal: done.signal }).catch(() => 'too long');
    const ended = await Promise.race([started.ended, late]);
    const answer = ended === 0 ? readAnswer(file) : undefined;
    if (answer !== undefined) return answer;
    const why = ended === 'too long' ? 'took too long' : `failed with ${ended}`;
    throw diskFailed(path, `tap-ctl ${command} ${why}`);
  } finally {
    done.abort();
    closeSync(output);
  }
}

/** Checks that a new tapdisk survives its start, because tap-ctl also reports one that dies at once. */
async function requireAlive(key: string, pid: number, path: string): Promise<void> {
  // tapdisk locks its memory at the start, and ends within this time if the kernel refuses that.
  const end = performance.now() + 50;
  do {
    if (findProcess(key, pid) !== pid) {
      throw diskFailed(
        path,
        `it ended right after its start; see ${logPlace()}, and whether it may lock memory (RLIMIT_MEMLOCK)`,
      );
    }
    await sleep(10);
  } while (performance.now() < end);
}

async function closeDisk(name: TapdiskName, path: string, timeout: number): Promise<void> {
  for (const args of [['close', '-t', String(Math.ceil(timeout / 1000))], ['detach']]) {
    const [command = '', ...options] = args;
    try {
      await tapCtl([command, ...named(name), ...options], timeout + 1_000);
    } catch (error) {
      if (!(error instanceof TapCtlError)) throw error;
      // A disk that is not open or not attached needs no close.
      if (command === 'close' && isOpen(name)) throw stillClosing(name.pid, path);
    }
  }
}

/** Whether a tapdisk still has its disk's image open, and may have to complete writes. */
function isOpen(name: TapdiskName): boolean {
  return existsSync(`/proc/${name.pid}`) && existsSync(nbdSocket(name));
}

async function flushImage(path: string, lossy: boolean): Promise<void> {
  // Without a file, the volume was destroyed.
  if (existsSync(path)) await flushFile(path, lossy);
}

function requireShort(path: string): void {
  if (Buffer.byteLength(`vhd:${path}`) < nameLimit) return;
  throw new PluginError(
    'ImageUnusable',
    `The image ${path} has a path that is too long for tapdisk, which takes ${nameLimit - 'vhd:'.length - 1} bytes; mount its SR at a shorter one.`,
  );
}

function diskFailed(path: string, why: string): PluginError {
  return new PluginError('DiskFailed', `tapdisk does not serve the image ${path}: ${why}.`);
}

function stillClosing(pid: number, path: string): PluginError {
  return new PluginError(
    'DeviceInUse',
    `The process ${pid} (tapdisk) of the image ${path} has not closed it yet. Either its disk is still used, or its storage does not take its last writes. Check both, and repeat the call.`,
  );
}
