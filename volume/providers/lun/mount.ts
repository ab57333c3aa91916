/** Mounts and unmounts the filesystem of an SR. Both may wait in the kernel for other hosts. */
import { existsSync, mkdirSync, rmdirSync } from 'node:fs';
import { release } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { removeFlushDevices } from '../../../datapath/running/index.ts';
import { readDevice } from '../../../scsi/disks/device-io.ts';
import { hostPaths } from '../../../src/host-paths.ts';
import { makeHostFolder } from '../../../src/own-folder.ts';
import { posix } from '../../../src/posix/index.ts';
import { log } from '../../../src/posix/log.ts';
import { PluginError } from '../../../src/smapi/errors.ts';
import { waitUntil } from '../../../src/wait.ts';
import { commonFormat, isKnownFormat } from '../../layout/gfs2-format.ts';
import { decodeSuperblock, superblockLength, superblockOffset } from '../../layout/gfs2-superblock.ts';
import { explainWait } from './gfs2-state.ts';
import { findMount, mountPath } from './mounts.ts';
import { mounterOf, processesIn } from './users.ts';

/**
 * Milliseconds. A mount waits until lost hosts are fenced and their journals replayed. This took 34 s with a
 * host that was absent when dlm started.
 */
const mountTimeout = 240_000;
/** Milliseconds. Unmounting writes all dirty data to the storage. */
const unmountTimeout = 90_000;
/** Milliseconds to wait for processes that have a file open for a short time, such as another call. */
const passingUse = 5_000;

/**
 * With access times, every read would write to the storage, and reads on other hosts would wait for that.
 * `_netdev` tells systemd to unmount before it stops the network.
 *
 * XCP-ng's kernel hangs if gfs2_logd withdraws while gfs2_quotad syncs the allocation counts: gfs2_glock_dq then
 * sleeps with a spinlock. By default, both wake together every 30 s. Such timers are rounded up to steps of 2 s, so
 * `statfs_quantum=29` would not part them.
 */
const options = 'noatime,nodiratime,_netdev,statfs_quantum=28';

/**
 * MS_NOATIME, MS_NODIRATIME and MS_LAZYTIME of mount(2). Without MS_LAZYTIME, each write also updates a time
 * in the image's inode. For that gfs2 needs another lock than for direct I/O, and it writes its journal
 * whenever it changes between the two. Writes of 1 MiB were half as fast.
 */
const lazyTimes = (1 << 10) | (1 << 11) | (1 << 25);

/**
 * Mounts an SR's filesystem. Waits for an earlier mount that is still pending in the kernel.
 *
 * @returns the path.
 * @throws PluginError `MountFailed`, `MountWaits`.
 */
export async function mountSr(device: string, uuid: string, lockTable: string): Promise<string> {
  const path = mountPath(uuid);
  makeMountPoint(path);
  const { prepareLockspace } = await import('../../../cluster/index.ts');
  await prepareLockspace();
  const end = performance.now() + mountTimeout;
  const isFree = await waitUntil(() => mounterOf(path) === undefined, { timeout: mountTimeout, every: 500 });
  if (!isFree) throw await waiting(uuid, lockTable, mounterOf(path));
  if (findMount(path)?.type === 'gfs2') return path;
  const { run } = await import('../../../src/commands/run.ts');
  try {
    await run('mount', ['-t', 'gfs2', '-o', options, device, path], { timeout: end - performance.now() });
  } catch (error) {
    const { stuck, timedOut, message } = error as { stuck?: number; timedOut?: boolean; message: string };
    if (timedOut === true) throw await waiting(uuid, lockTable, stuck);
    throw new PluginError(
      'MountFailed',
      `The filesystem of the SR ${uuid} cannot be mounted: ${(await unknownFormat(device)) ?? `${message}; the kernel's log says why (dmesg)`}.`,
      { cause: error },
    );
  }
  // mount(8) before util-linux 2.26 does not know lazytime. It passes the option to gfs2, which refuses it.
  const errno = posix().remount(path, lazyTimes);
  if (errno !== 0) {
    log(
      'info',
      `the SR ${uuid} is mounted without lazytime (errno ${errno}), so that its disks write slower`,
    );
  }
  return path;
}

/** Explains a filesystem that is too new for this host's kernel, without a full stop; otherwise undefined. */
async function unknownFormat(device: string): Promise<string | undefined> {
  const block = await readDevice(device, superblockOffset, superblockLength).catch(() => new Uint8Array());
  const { format = commonFormat } = decodeSuperblock(block) ?? {};
  if (isKnownFormat(format)) return undefined;
  return `it has the format ${format} of gfs2, and Linux ${release()} of this host knows ${commonFormat} alone; attach the SR on hosts with Linux 5.12 or later, and copy its volumes from there to a new SR, which all hosts can attach`;
}

async function waiting(uuid: string, lockTable: string, stuck: number | undefined): Promise<PluginError> {
  const why = await explainWait(lockTable);
  const left =
    stuck === undefined
      ? 'nothing of the mount is left'
      : `the kernel holds its process ${stuck}, which ends when that is over; then attach the SR again`;
  return new PluginError(
    'MountWaits',
    `The SR ${uuid} could not be mounted within ${mountTimeout / 1000} s: ${why ?? 'the reason is unknown; see dlm_tool ls'}; ${left}.`,
  );
}

/**
 * Unmounts an SR's filesystem, if it is mounted.
 *
 * @throws PluginError `SRInUse` with the processes that have files open; `UnmountWaits`.
 */
export async function unmountSr(uuid: string): Promise<void> {
  const path = mountPath(uuid);
  const mount = findMount(path);
  if (mount !== undefined) {
    removeFlushDevices(mount);
    await unmount(uuid, path);
  }
  if (existsSync(path) && findMount(path) === undefined) rmdirSync(path);
}

async function unmount(uuid: string, path: string): Promise<void> {
  const { run } = await import('../../../src/commands/run.ts');
  const end = performance.now() + passingUse;
  for (;;) {
    try {
      await run('umount', [path], { timeout: unmountTimeout });
      return;
    } catch (error) {
      if (findMount(path) === undefined) return;
      const failure = unmountFailed(uuid, path, error as Error);
      if (failure.name !== 'SRInUse' || performance.now() > end) throw failure;
    }
    await sleep(200);
  }
}

function unmountFailed(
  uuid: string,
  path: string,
  error: Error & { timedOut?: boolean; stuck?: number },
): PluginError {
  if (error.timedOut === true) {
    const holder = error.stuck === undefined ? '' : ` (the kernel holds process ${error.stuck})`;
    return new PluginError(
      'UnmountWaits',
      `The SR ${uuid} could not be unmounted within ${unmountTimeout / 1000} s${holder}: its storage or its cluster does not answer; bring that back and detach the SR again, or reset this host.`,
      { cause: error },
    );
  }
  const users = processesIn(path);
  const who =
    users.length === 0
      ? 'something that shows in no process, such as a loop device or a mount in another namespace'
      : `process ${users.slice(0, 5).join(', process ')}`;
  return new PluginError(
    'SRInUse',
    `The SR ${uuid} cannot be unmounted: ${who} on this host has files of it open. Stop that first.`,
    { cause: error },
  );
}

function makeMountPoint(path: string): void {
  makeHostFolder(hostPaths.mounts);
  mkdirSync(path, { recursive: true, mode: 0o700 });
}
