/**
 * The process of a running disk: a qemu-storage-daemon. It has the image's chain open, holds the chain's
 * locks, and serves the disk by NBD on a socket that only root can use.
 *
 * It inherits the locks, and keeps them for its whole life, even if the call that started it dies.
 */

import { closeSync, constants, existsSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { isPreallocated } from '../../formats/raw/preallocation.ts';
import { waitsFor } from '../../src/call/deadline.ts';
import type { DetachedProcess } from '../../src/commands/detached-process.ts';
import { faultPoint } from '../../src/fault-point.ts';
import { mountOf } from '../../src/mounts.ts';
import { makeHostFolder } from '../../src/own-folder.ts';
import { spareFromOomKiller } from '../../src/proc.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { tryRead } from '../../src/try-read.ts';
import { type CacheShare, cacheOf, cacheOfReader, writeShare } from '../disks/cache-budget.ts';
import { flushFailed } from '../disks/flush.ts';
import { type ProcessPaths, processPaths } from '../disks/paths.ts';
import { killProcess, signalProcess, waitForExit } from '../disks/process.ts';
import { moveDiskToScope } from '../disks/scope.ts';
import type { LockedChain } from '../images/chain.ts';
import { stillWaiting } from '../preloaded/last-writes.ts';
import { hasWaitingWrites, releaseEarly, waitForSpace } from '../preloaded/library.ts';
import {
  type BlockNode,
  blockNodes,
  diskNode,
  frontNode,
  frontObject,
  frontOptions,
  type InputOutput,
  type Place,
} from './block-nodes.ts';
import { diskExport } from './export.ts';
import { listChainNodes } from './graph.ts';
import { takesHangUp } from './hang-up.ts';
import { QmpRefusal, withQmp } from './qmp.ts';

/** Milliseconds until a new process must serve its disk. */
const startLimit = 30_000;
/** Milliseconds for a process to flush. */
const flushLimit = 60_000;

/**
 * Makes glibc keep up to 32 MiB of memory that QEMU frees (mallopt(3)). Otherwise it returns the buffers of
 * large requests to the kernel each time. Getting them back page by page takes half of the processor time of
 * a 1 MiB request.
 */
const keepBuffers = {
  MALLOC_MMAP_THRESHOLD_: String(4 << 20),
  MALLOC_TRIM_THRESHOLD_: String(32 << 20),
};

/** A started process and its kind of I/O. */
export interface StartedProcess {
  readonly pid: number;
  readonly io: InputOutput;
}

/** The nodes that a process serves, and its other arguments. */
export interface ServedNodes {
  /** The path of the image, for messages. */
  readonly path: string;
  /** The node named `disk` is served. */
  readonly nodes: readonly BlockNode[];
  /** Objects that the nodes refer to, such as secrets. */
  readonly objects?: readonly BlockNode[];
  /** Locked descriptors that the process inherits and keeps. */
  readonly locks: readonly number[];
}

/**
 * Starts the process of a disk in image files, and waits until it serves the disk.
 *
 * @param chain the process inherits its locks. The caller keeps them, too.
 * @throws PluginError `ToolMissing`, `DiskFailed` with QEMU's words, `SystemdUnavailable`.
 */
export async function startProcess(
  key: string,
  chain: LockedChain,
  readOnly: boolean,
): Promise<StartedProcess> {
  const path = chain.images[0]?.path ?? '';
  waitsFor(`the storage of the image ${path}`);
  const locking = mountOf(path)?.type.startsWith('nfs') === true ? ({ locking: 'off' } as const) : {};
  const direct = chain.images.every((image) => canOpen(image.path, constants.O_RDONLY | constants.O_DIRECT));
  const share = firstShare(chain);
  const bytes = readOnly ? Math.min(cacheOf(share), cacheOfReader) : cacheOf(share);
  const cache = { bytes, hasRawRoot: chain.images.at(-1)?.format === 'raw' };
  const io = { direct, cache, ...locking };
  try {
    return await startWith(key, chain, readOnly, { ...io, aio: direct ? 'native' : 'threads' });
  } catch (error) {
    // The kernel limits native AIO (fs.aio-max-nr), and QEMU may be built without it.
    if (!(direct && error instanceof PluginError && /\bAIO\b|aio=native/.test(error.message))) throw error;
    return await startWith(key, chain, readOnly, { ...io, aio: 'threads' });
  }
}

/** The watcher reduces the part if the host's budget requires that. */
function firstShare({ size, images }: LockedChain): CacheShare {
  return { size: Number(size), depth: images.length, part: 1 };
}

async function startWith(
  key: string,
  chain: LockedChain,
  readOnly: boolean,
  io: InputOutput,
): Promise<StartedProcess> {
  const nodes = blockNodes(chain.images, readOnly, io);
  makeProcessFolder(key);
  if (!readOnly) writeShare(key, firstShare(chain));
  const path = chain.images[0]?.path ?? '';
  const root = chain.images.at(-1);
  if (!readOnly && root?.format === 'raw' && isPreallocated(root.path))
    writeFileSync(processPaths(key).noTrims, '', { mode: 0o600 });
  return {
    pid: await serveNodes(key, { path, nodes, locks: chain.descriptors }, readOnly),
    io,
  };
}

/** Makes a new folder for a disk's process, which only root can use. */
export function makeProcessFolder(key: string): void {
  const { folder } = processPaths(key);
  rmSync(folder, { recursive: true, force: true });
  makeHostFolder(folder);
}

/**
 * Starts a process that serves one of its nodes, and waits until it does. The process's folder must exist.
 *
 * @returns its process ID.
 * @throws as {@link startProcess}.
 */
export async function serveNodes(key: string, served: ServedNodes, readOnly: boolean): Promise<number> {
  const { path, locks } = served;
  const paths = processPaths(key);
  const [alive, output] = [openSync(paths.alive, 'w', 0o600), openSync(paths.log, 'a', 0o600)];
  let started: DetachedProcess;
  try {
    const { startDetached } = await import('../../src/commands/detached-process.ts');
    started = await startDetached('qemu-storage-daemon', commandLine(paths, served, readOnly), {
      output,
      inherit: [alive, ...locks],
      environment: {
        ...keepBuffers,
        ...waitForSpace(paths.mayFail),
        ...releaseEarly(locks.length),
        ...takesHangUp(key),
      },
    });
  } catch (error) {
    if (!(error instanceof Error && error.message.includes('is not installed'))) throw error;
    throw new PluginError(
      'ToolMissing',
      'qemu-storage-daemon is not installed on this host; install it (on Debian the package qemu-system-common).',
    );
  } finally {
    closeSync(alive);
    closeSync(output);
  }
  faultPoint('activate.started');
  spareFromOomKiller(started.pid);
  try {
    await moveDiskToScope(key, started.pid, path);
    faultPoint('activate.moved');
    await waitUntilServed(started, paths, path);
  } catch (error) {
    await killProcess(key, started.pid);
    throw error;
  }
  return started.pid;
}

function commandLine(
  { nbd, qmp, noTrims }: ProcessPaths,
  { nodes, objects = [] }: ServedNodes,
  readOnly: boolean,
): readonly string[] {
  // --chardev takes no JSON, and commas separate its options.
  const chardev = `socket,id=qmp,path=${qmp.replaceAll(',', ',,')},server=on,wait=off`;
  return [
    ...['--chardev', chardev, '--monitor', 'chardev=qmp'],
    ...[frontObject, ...objects].flatMap((object) => ['--object', JSON.stringify(object)]),
    ...[...nodes, frontOptions(readOnly, existsSync(noTrims))].flatMap((node) => [
      '--blockdev',
      JSON.stringify(node),
    ]),
    ...['--nbd-server', JSON.stringify({ addr: { type: 'unix', path: nbd } })],
    ...['--export', JSON.stringify(diskExport(frontNode, readOnly))],
  ];
}

async function waitUntilServed(
  started: DetachedProcess,
  { qmp, log }: ProcessPaths,
  path: string,
): Promise<void> {
  let ended = false;
  void started.ended.then(() => {
    ended = true;
  });
  const end = performance.now() + startLimit;
  while (!ended && performance.now() < end) {
    if (existsSync(qmp)) {
      try {
        // QEMU greets after it has processed its whole command line, and the export comes last.
        return await withQmp(qmp, end - performance.now(), async () => {});
      } catch (error) {
        if (!(error instanceof PluginError && error.name === 'DiskUnresponsive')) throw error;
      }
    }
    await sleep(2);
  }
  const why = ended ? lastMessage(log) : `it does not answer after ${startLimit / 1000} s`;
  throw new PluginError('DiskFailed', `QEMU does not serve the image ${path}: ${why}.`);
}

/** The last line that QEMU printed, without its name and the options that it quotes. */
function lastMessage(log: string): string {
  const said = readFileSync(log, 'utf8').trim().split('\n').at(-1) ?? '';
  return (
    said.replace(/^qemu-storage-daemon: /, '').replace(/^--\S+ (\{.*\}|\S+): /, '') ||
    'it ended without a word'
  );
}

/** Whether a process still accepts commands. If not, it is ending. */
export function isServing(key: string): boolean {
  const { folder, qmp } = processPaths(key);
  // Someone may have removed the folder. The process still serves its existing connections.
  return existsSync(qmp) || !existsSync(folder);
}

/**
 * Makes a disk's process flush all writes to the storage.
 *
 * @param nodeOf the current options of the disk's node, by its name and its place.
 * @throws PluginError `FlushFailed`, `DiskUnresponsive`, `DeviceInUse` while its last writes wait for space.
 */
export async function flushProcess(
  key: string,
  pid: number,
  path: string,
  nodeOf: (name: string, place: Place) => BlockNode,
  timeout = flushLimit,
): Promise<void> {
  // 2 s more than the flush, so that its own error is reported first.
  waitsFor(`the storage to flush the image ${path}`, flushLimit + 2_000);
  try {
    // QMP has no flush command. But QEMU flushes a node before it changes the node's options, and reports
    // errors of that.
    await withQmp(processPaths(key).qmp, timeout, async (qmp) => {
      const chain = await listChainNodes(qmp);
      const [node = diskNode, backing = null] = chain;
      await qmp.execute('blockdev-reopen', { options: [nodeOf(node, { backing, depth: chain.length })] });
    });
  } catch (error) {
    if (error instanceof QmpRefusal) throw flushFailed(`the image ${path}`, error.message, error);
    throw hasWaitingWrites(pid) ? stillWaiting(pid, path) : error;
  }
}

/**
 * Ends a disk's process, and waits until it has released its locks. The process first flushes and closes its
 * images.
 *
 * @param timeout milliseconds.
 * @throws PluginError `DeviceInUse` if that takes longer. The process continues to end.
 */
export async function endProcess(key: string, pid: number, path: string, timeout: number): Promise<void> {
  waitsFor(`the process ${pid} of the image ${path} to end`, timeout + 10_000);
  const { nbd, qmp, mayFail } = processPaths(key);
  // Without these files, later calls know that the process is ending. Its last writes must wait for space, so
  // they may not fail.
  for (const file of [qmp, nbd, mayFail]) rmSync(file, { force: true });
  faultPoint('deactivate.ending');
  signalProcess(key, pid, 'SIGTERM');
  if (await waitForExit(key, pid, timeout)) return;
  throw new PluginError(
    'DeviceInUse',
    `The process ${pid} (qemu-storage-daemon) of the image ${path} has not ended yet, because its storage does not take its last writes. Check that storage, and repeat the call.`,
  );
}

function canOpen(path: string, how: number): boolean {
  const fd = tryRead(() => openSync(path, how | constants.O_NOFOLLOW));
  if (fd !== undefined) closeSync(fd);
  return fd !== undefined;
}
