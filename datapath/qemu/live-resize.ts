/**
 * Grows a running disk. QEMU cannot grow a node while it exports that node by NBD, so the disk is not served
 * for a moment. Requests of its users wait in the disk's map meanwhile.
 */
import { writeFileSync } from 'node:fs';
import { faultPoint } from '../../src/fault-point.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { liftLimits } from '../disks/limits.ts';
import { processPaths } from '../disks/paths.ts';
import { suspendMap } from '../map/map.ts';
import { countClients } from '../nbd/device.ts';
import { isDeviceConnected } from '../nbd/disk-device.ts';
import { shareCache } from './caches.ts';
import { isCopying } from './copy-job.ts';
import { endExport } from './export.ts';
import { sizeOfNode } from './graph.ts';
import { type LiveDisk, withLiveDisk } from './live-disk.ts';
import { QmpRefusal } from './qmp.ts';
import { recoverDisk } from './recover-disk.ts';
import { serveAgain } from './serve-again.ts';

/** The device waits for all its requests, so they must not wait for the disk's limits. */
const drainSeconds = 10;

/**
 * Grows a disk, and the size that its users see.
 *
 * @param bytes the new size, which is at least the current one.
 * @throws PluginError `VolumeInUse` while the disk is copied, or if its users cannot learn of the new size;
 * `ResizeFailed` with QEMU's words, `NbdFailed`, `DiskUnresponsive`.
 */
export async function growDisk(disk: LiveDisk, bytes: number): Promise<void> {
  await withLiveDisk(disk, async (qmp) => {
    const { served: node } = await recoverDisk(disk, qmp);
    if ((await sizeOfNode(qmp, node)) >= bytes) return;
    if (await isCopying(qmp)) throw beingCopied(disk);
    requireResizable(disk);
    const { device } = disk;
    const { growing, mayFail } = processPaths(disk.key);
    liftLimits(disk.key, drainSeconds);
    writeFileSync(growing, '', { mode: 0o600 });
    if (device?.map !== undefined && isDeviceConnected(device)) await suspendMap(device.map);
    faultPoint('live-resize.held');
    await endExport(qmp);
    writeFileSync(mayFail, '', { mode: 0o600 });
    faultPoint('live-resize.unserved');
    try {
      await qmp.execute('block_resize', { 'node-name': node, size: bytes });
      faultPoint('live-resize.resized');
    } catch (error) {
      if (!(error instanceof QmpRefusal)) throw error;
      throw new PluginError(
        'ResizeFailed',
        `The running disk of the image ${disk.path} cannot be grown to ${bytes} bytes: ${error.message}; make space on its storage if that is full, and repeat the call.`,
        { cause: error },
      );
    } finally {
      await serveAgain(disk, qmp);
    }
    await shareCache(disk, qmp, { size: bytes });
  });
}

/**
 * Fails if another client than the kernel uses the disk's NBD server. That client would lose its connection,
 * and not learn of the new size.
 */
function requireResizable({ key, path, device }: LiveDisk): void {
  const isDevice = device !== undefined && isDeviceConnected(device);
  if (countClients(processPaths(key).nbd) > Number(isDevice)) {
    throw new PluginError(
      'VolumeInUse',
      `The disk of the image ${path} is used by a program that is connected to its NBD server, so it cannot change its size. Stop that program, and repeat the call.`,
    );
  }
  if (!isDevice || device.map !== undefined) return;
  throw new PluginError(
    'VolumeInUse',
    `The disk of the image ${path} runs without a device of device-mapper, so it cannot change its size. Install dmsetup if it is missing. Then migrate or restart the VM, and repeat the call.`,
  );
}

function beingCopied({ path }: LiveDisk): PluginError {
  return new PluginError(
    'VolumeInUse',
    `The disk of the image ${path} cannot be grown while it is copied to other storage. Repeat the call afterwards.`,
  );
}
