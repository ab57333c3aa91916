/**
 * Loop devices that are bound to files opened by this process.
 *
 * losetup(8) would open the file by itself. Here, LOOP_CONFIGURE gets the descriptor that holds the file's
 * flock(2). The loop device keeps that open file, so the lock lasts exactly as long as the device is bound.
 * No process has to hold the lock, and no dead process can lose it.
 */

import { closeSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { constants } from 'node:os';
import { basename } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { waitsFor } from '../../src/call/deadline.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { tryRead } from '../../src/try-read.ts';
import { waitUntil } from '../../src/wait.ts';
import { describeHolders } from '../block-device/holders.ts';
import { dropScheduler } from '../block-device/scheduler.ts';
import { mapAbove } from '../map/map.ts';
import { loopPath, openLoop, takeFreeLoop, tryOpenLoop } from './control.ts';
import { type LoopStatus, loopFlags, loopIoctls, loopRequests } from './ioctls.ts';

const { EINVAL, ENOTTY, ENXIO } = constants.errno;

/** The block size that guests see. If the storage has larger blocks, the kernel uses its page cache. */
const blockSize = 512;

/** A loop device that serves one of our files. */
export interface LoopBinding {
  readonly number: number;
  readonly readOnly: boolean;
  /** Whether I/O bypasses the page cache. */
  readonly direct: boolean;
  /** Whether the device is being cleared, and waits only for processes that have it open. */
  readonly clearing: boolean;
}

/** Identifies one of our loop devices by the name that it was bound with. */
export interface LoopIdentity {
  /** At most 63 bytes; not the file's path. */
  readonly name: string;
  /** The file. */
  readonly path: string;
}

/** The identity of a disk's loop device. */
export function loopIdentity({ key, path }: { readonly key: string; readonly path: string }): LoopIdentity {
  return { name: `gfs2-sr:${key}`, path };
}

/**
 * Binds a free loop device to an open file.
 *
 * The device never clears itself, because LO_FLAGS_AUTOCLEAR is off. I/O is direct if the filesystem allows
 * that for blocks of 512 bytes. After an error, the device is released.
 *
 * @param image descriptor of the file, with its lock; may be closed afterwards.
 * @param onChosen receives the device's number before the device is bound, so that a record can name it.
 */
export async function bindLoop(
  image: number,
  identity: LoopIdentity,
  readOnly: boolean,
  onChosen: (number: number) => void,
): Promise<number> {
  const loop = await takeFreeLoop(readOnly ? 'r' : 'r+', ({ number, descriptor }) => {
    onChosen(number);
    return tryBind(descriptor, image, identity.name, readOnly);
  });
  loop[Symbol.dispose]();
  const bound = loop.number;
  dropScheduler(`loop${bound}`);
  try {
    await dropPartitions(bound);
  } catch (error) {
    // The device would keep the image's lock, and no host could start the disk.
    await unbindLoop(bound, identity, 5_000);
    throw error;
  }
  return bound;
}

/**
 * Removes partitions that the kernel still has from an earlier use of the device. They would show this image.
 */
async function dropPartitions(number: number): Promise<void> {
  const partitions = new RegExp(`^loop${number}p[0-9]+$`);
  if (!readdirSync(`/sys/block/loop${number}`).some((entry) => partitions.test(entry))) return;
  const { run } = await import('../../src/commands/run.ts');
  // A partition that is still in use stays, and harms only its own users.
  await run('partx', ['--delete', loopPath(number)], { expect: [0, 1] });
}

function tryBind(device: number, image: number, name: string, readOnly: boolean): number {
  const flags = loopFlags.directIo | (readOnly ? loopFlags.readOnly : 0);
  const result = loopIoctls().configure(device, image, name, blockSize, flags);
  return result === -EINVAL || result === -ENOTTY ? bindInSteps(device, image, name) : result;
}

/**
 * Binds a device in several steps, for kernels before 5.8. The device is read-only if one of the descriptors
 * is.
 *
 * @returns 0 or a negative errno.
 */
export function bindInSteps(device: number, image: number, name: string): number {
  const loop = loopIoctls();
  const bound = loop.control(device, loopRequests.setFd, image);
  if (bound < 0) return bound;
  const named = loop.setStatus(device, name, 0, 0);
  if (named < 0) {
    loop.control(device, loopRequests.clearFd, 0);
    return named;
  }
  // Blocks of 512 bytes are the default. If direct I/O is refused, the kernel uses the page cache.
  loop.control(device, loopRequests.setDirectIo, 1);
  return 0;
}

/**
 * Updates the size of a device to that of its file.
 *
 * @throws PluginError `LoopFailed`.
 */
export function growLoop(number: number): void {
  const device = openLoop(number, 'r');
  try {
    const result = loopIoctls().control(device, loopRequests.setCapacity, 0);
    if (result >= 0) return;
    throw new PluginError(
      'LoopFailed',
      `The kernel does not let ${loopPath(number)} grow (errno ${-result}).`,
    );
  } finally {
    closeSync(device);
  }
}

/** Describes a loop device if it serves our file; otherwise undefined. */
export async function bindingOf(number: number, identity: LoopIdentity): Promise<LoopBinding | undefined> {
  const status = await stableStatus(number);
  if (status === undefined || !isOurs(status, identity)) return undefined;
  return {
    number,
    readOnly: (status.flags & loopFlags.readOnly) !== 0,
    direct: (status.flags & loopFlags.directIo) !== 0,
    clearing: (status.flags & loopFlags.autoclear) !== 0,
  };
}

/** Searches all loop devices for the one that serves our file. */
export async function findBinding(identity: LoopIdentity): Promise<LoopBinding | undefined> {
  const file = basename(identity.path);
  for (const entry of readdirSync('/sys/block')) {
    const number = /^loop([0-9]+)$/.exec(entry)?.[1];
    if (number === undefined) continue;
    // Only devices with the same file name are checked, because the ioctl reads the file's status from
    // storage that may hang.
    const backing = backingFile(Number(number))?.replace(/ \(deleted\)$/, '');
    if (backing === undefined || basename(backing) !== file) continue;
    const binding = await bindingOf(Number(number), identity);
    if (binding !== undefined) return binding;
  }
  return undefined;
}

/**
 * Releases the file, and waits until no process has the device open. Only then is the lock released.
 *
 * @param timeout milliseconds.
 * @throws PluginError `DeviceInUse`, naming the users. The kernel releases the file when the last of them
 * closes the device.
 */
export async function unbindLoop(number: number, identity: LoopIdentity, timeout: number): Promise<void> {
  waitsFor(`the kernel to release ${loopPath(number)}`);
  const isReleased = async (): Promise<boolean> => {
    clearIfOurs(number, identity);
    return (await bindingOf(number, identity)) === undefined;
  };
  if (await waitUntil(isReleased, { timeout, every: 50, atFirst: 1 })) return;
  throw new PluginError(
    'DeviceInUse',
    `${loopPath(number)} of the image ${identity.path} is still in use by ${describeHolders(mapAbove(`loop${number}`)?.node ?? `loop${number}`)}. Stop that use, and repeat the call.`,
  );
}

/**
 * Clears the device if it serves our file. Both steps use the same descriptor: while it is open, the device
 * cannot be released and bound to another file.
 */
function clearIfOurs(number: number, identity: LoopIdentity): void {
  using loop = tryOpenLoop(number, 'r');
  if (loop === undefined) return;
  const status = loopIoctls().getStatus(loop.descriptor);
  if (typeof status === 'number' || !isOurs(status, identity)) return;
  const result = loopIoctls().control(loop.descriptor, loopRequests.clearFd, 0);
  if (result < 0 && result !== -ENXIO) {
    throw new PluginError('LoopFailed', `The kernel did not clear ${loopPath(number)} (errno ${-result}).`);
  }
}

function isOurs(status: LoopStatus, { name, path }: LoopIdentity): boolean {
  if (status.name !== '') return status.name === name;
  // A call died between the steps of a bind, before it set the name.
  const file = statSync(path, { bigint: true, throwIfNoEntry: false });
  return status.device === file?.dev && status.inode === file.ino;
}

/** Waits until a device is neither being bound nor being cleared, and returns its status. */
async function stableStatus(number: number): Promise<LoopStatus | undefined> {
  for (let attempt = 0; attempt < 400; attempt += 1) {
    if (backingFile(number) === undefined) return undefined;
    const status = statusOf(number);
    if (typeof status !== 'number') return status;
    if (status !== -ENXIO) {
      throw new PluginError(
        'LoopFailed',
        `The kernel does not report the file of ${loopPath(number)} (errno ${-status}).`,
      );
    }
    await sleep(5);
  }
  throw new PluginError(
    'LoopFailed',
    `${loopPath(number)} has been neither bound nor free for two seconds. See the kernel's log.`,
  );
}

function statusOf(number: number): LoopStatus | number {
  using loop = tryOpenLoop(number, 'r');
  return loop === undefined ? -ENXIO : loopIoctls().getStatus(loop.descriptor);
}

/** The path of a loop device's file, as the kernel shows it; undefined without a file. */
function backingFile(number: number): string | undefined {
  return tryRead(() => readFileSync(`/sys/block/loop${number}/loop/backing_file`, 'utf8').replace(/\n$/, ''));
}
