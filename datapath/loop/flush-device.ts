/**
 * The way of a raw disk's flushes to the LUN. gfs2 flushes its device only with its journal, so the disk's map must do that. A map cannot
 * open a mounted device, but a loop device can. That one has no sectors, so it passes on nothing but flushes. A sparse disk needs
 * more: see checked-flushes.ts.
 */
import { closeSync, openSync } from 'node:fs';
import { basename } from 'node:path';
import { isPreallocated } from '../../formats/raw/preallocation.ts';
import { gfs2File } from '../../src/gfs2-sysfs.ts';
import { type Mount, mountOf } from '../../src/mounts.ts';
import { log } from '../../src/posix/log.ts';
import { linkTarget, listFolder, readText } from '../../src/proc.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { canCopyFlushes, type FlushDevice } from '../map/map.ts';
import { hasNbdDevices, prepareNbdDevices } from '../nbd/device.ts';
import { openCheckedFlushes, removeCheckedFlushes } from './checked-flushes.ts';
import { loopPath, takeFreeLoop, tryOpenLoop } from './control.ts';
import { loopIoctls, loopRequests } from './ioctls.ts';

/** Loads modules and makes devices before an activation, because a migrating guest waits for that. */
export async function prepareFlushDevice(image: string): Promise<void> {
  if (mountOf(image)?.type === 'gfs2' && (await canCopyFlushes())) await prepareNbdDevices();
}

/**
 * Makes a flush device for the image of a loop device. Undefined if its storage needs none, or if the host's maps cannot use one.
 *
 * @throws as takeFreeLoop and openCheckedFlushes.
 */
export async function flushDeviceFor(
  image: string,
  loop: number,
): Promise<(FlushDevice & Disposable) | undefined> {
  const mount = mountOf(image);
  const withdraw = gfs2File(mount, 'withdraw');
  if (mount === undefined || withdraw === undefined) return undefined;
  const canCopy = await canCopyFlushes();
  if (!isPreallocated(image)) {
    if (canCopy && (await hasNbdDevices()))
      return await openCheckedFlushes(image, withdraw, [loopPath(loop), nodeOf(mount)]);
    log('warning', `a fence can lose the last write to ${image}: this kernel lacks dm-delay or nbd`);
  }
  if (!canCopy) return undefined;
  if (readText(`/sys/dev/block/${mount.device}/queue/write_cache`) === 'write through') return undefined;
  return await openFlushDevice(nodeOf(mount));
}

/** Makes a flush device for a block device. It disappears with its last user, which is this process or a map. */
export async function openFlushDevice(node: string): Promise<FlushDevice & Disposable> {
  // The kernel sends no flushes to a read-only loop device.
  const target = openSync(node, 'r+');
  try {
    const loop = await takeFreeLoop('r+', ({ descriptor }) =>
      loopIoctls().bindEmpty(descriptor, target, 'gfs2-sr:flushes'),
    );
    return { ...loop, name: `loop${loop.number}` };
  } finally {
    closeSync(target);
  }
}

/**
 * Removes the unused flush devices of a mount. Before Linux 5.8, a call that dies between the two steps of a bind leaves one.
 *
 * @throws PluginError `LoopFailed`, `NbdFailed`.
 */
export function removeFlushDevices(mount: Pick<Mount, 'device'>): void {
  removeCheckedFlushes();
  const node = nodeOf(mount);
  const isOrphaned = (name: string): boolean =>
    readText(`/sys/block/${name}/loop/backing_file`) === node &&
    readText(`/sys/block/${name}/loop/autoclear`) === '0';
  for (const name of listFolder('/sys/block').filter(isOrphaned)) {
    const number = Number(name.slice('loop'.length));
    using loop = tryOpenLoop(number, 'r');
    if (loop === undefined) continue;
    const status = loopIoctls().getStatus(loop.descriptor);
    // A device with a name is an admin's.
    if (typeof status === 'number' || status.name !== '' || !isOrphaned(name)) continue;
    const result = loopIoctls().control(loop.descriptor, loopRequests.clearFd, 0);
    if (result < 0)
      throw new PluginError('LoopFailed', `The kernel did not clear ${loopPath(number)} (errno ${-result}).`);
  }
}

function nodeOf({ device }: Pick<Mount, 'device'>): string {
  return `/dev/${basename(linkTarget(`/sys/dev/block/${device}`) ?? device)}`;
}
