import { closeSync, existsSync, statSync } from 'node:fs';
import { basename } from 'node:path';
import { dismissReaders, findSrImage, interruptMerges, type SrImage } from '../../formats/locks/index.ts';
import { Reverter } from '../../src/call/reverter.ts';
import { faultPoint } from '../../src/fault-point.ts';
import { recordImageHolder } from '../../src/locks/image-holder.ts';
import { readText } from '../../src/proc.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import type { ActivationRecord, ActivationState } from '../disks/activation-state.ts';
import { deviceImplementations, pointDeviceLink, removeDeviceLink } from '../disks/device-link.ts';
import { type Activation, type Disk, type DiskDriver, newRecord } from '../disks/driver.ts';
import { flushFile } from '../disks/flush.ts';
import { hideDevices, unhideDevices } from '../disks/hidden-devices.ts';
import { lossyTimeout, tolerate } from '../disks/lossy.ts';
import { requireWholeChain } from '../images/chain.ts';
import { checkImage, imageInUse, openLockedImage } from '../images/image.ts';
import {
  bindingOf,
  bindLoop,
  findBinding,
  growLoop,
  type LoopBinding,
  type LoopIdentity,
  unbindLoop,
} from '../loop/binding.ts';
import { loadLoopModule, loopPath } from '../loop/control.ts';

/**
 * Milliseconds for the users of a device to close it. With `lossy`, the kernel waits for them in the
 * background.
 */
const unbindTimeout = 5_000;

/** A disk that a loop device serves. */
export interface LoopRecord extends ActivationRecord {
  /** The device's number. */
  readonly loop: number;
}

/** Raw images, served by loop devices. */
export const rawFileDriver: DiskDriver<LoopRecord, LoopBinding> = {
  scheme: 'raw+file',
  title: 'Raw image files',
  description:
    'Serves raw disk images in files through loop devices, with direct I/O where the filesystem allows it',
  isRecord: (record): record is LoopRecord => Number.isSafeInteger((record as Partial<LoopRecord>).loop),
  isSharable: true,
  servesVolumes: true,
  dropsFlushes: true,
  async check({ path }) {
    checkImage(path, 'raw');
    await loadLoopModule();
  },
  listImplementations: ({ key }) => deviceImplementations(key),
  describeHost: () => [
    `loop devices: ${existsSync('/dev/loop-control') ? 'available' : 'missing, load the module loop'}`,
  ],
  describeServer: ({ loop }, access) => `${loopPath(loop)}, ${access}, ${describeInputOutput(loop)}`,
  metersOf: ({ loop }) => ({ device: basename(loopPath(loop)) }),
  find: (disk, record) =>
    record === undefined ? findBinding(loopIdentity(disk)) : bindingOf(record.loop, loopIdentity(disk)),
  serves: ({ clearing }) => !clearing,
  describe: ({ number }) => `is active as ${loopPath(number)}`,
  start,
  async control({ path, sharable }, { number }) {
    return {
      recover() {
        // A call has grown the file, and died before the device followed.
        const sectors = Number(readText(`/sys/block/loop${number}/size`));
        if (!sharable && sectors * 512 !== statSync(path).size) growLoop(number);
      },
      async grow(_, growFile) {
        if (sharable) throw sharableDisk(path);
        await growFile();
        faultPoint('live-resize.resized');
        growLoop(number);
      },
    };
  },
  publish: ({ key }, { number }) => pointDeviceLink(key, loopPath(number)),
  async stop(disk, loop, _record, lossy) {
    if (!loop.readOnly) await tolerate(lossy, () => flushFile(loopPath(loop.number), lossy));
    // Remove the link before the device is free, or the path would lead to another disk.
    removeDeviceLink(disk.key);
    await unbindLoop(loop.number, loopIdentity(disk), lossy ? lossyTimeout : unbindTimeout);
    unhideDevices(disk.key);
  },
  async cleanUp({ key }) {
    removeDeviceLink(key);
    unhideDevices(key);
  },
};

/**
 * Locks the image and binds a device to it.
 *
 * A call that dies on the way leaves either no lock or a bound device. In the first case the kernel has
 * closed the image. In the second, the next call finds the device by its record and releases it.
 */
async function start(activation: Activation, state: ActivationState<LoopRecord>): Promise<void> {
  const { disk, domain, mode } = activation;
  await loadLoopModule();
  const readOnly = mode === 'read-only';
  // This check comes first, because a read-only SR must not be changed.
  const ofSr = findSrImage(disk.path, true);
  await using reverter = new Reverter(`the activation of ${disk.path}`);
  const image = await openLockedImage(disk.path, 'raw', readOnly, readOnly || disk.sharable);
  try {
    recordImageHolder(image);
    if (ofSr !== undefined) {
      await requireUnread(ofSr, readOnly);
      requireWholeChain(disk.path, () => ({ images: [{ path: disk.path, format: 'raw' }] }));
    }
    const record = newRecord(activation);
    faultPoint('activate.image-locked');
    reverter.add(() => state.remove());
    reverter.add(() => unhideDevices(disk.key));
    const loop = await bindLoop(image, loopIdentity(disk).name, readOnly, (number) => {
      state.write({ ...record, loop: number });
      hideDevices(disk.key, [`loop${number}`]);
      faultPoint('activate.intended');
    });
    reverter.add(() => unbindLoop(loop, loopIdentity(disk), unbindTimeout));
    faultPoint('activate.bound');
    pointDeviceLink(disk.key, loopPath(loop));
    reverter.add(() => removeDeviceLink(disk.key));
    faultPoint('activate.linked');
    state.write({ ...record, loop, domains: [domain] });
    faultPoint('activate.recorded');
    reverter.keep();
  } finally {
    closeSync(image);
  }
}

/** The identity of a disk's loop device. */
function loopIdentity({ key, path }: Disk): LoopIdentity {
  return { name: `gfs2-sr:${key}`, path };
}

/**
 * Fails if another process uses an image of an SR under a lock of another kind. Such processes see the lock
 * that this one has on the image.
 *
 * @throws as imageInUse.
 */
async function requireUnread(image: SrImage, readOnly: boolean): Promise<void> {
  const isRead = !readOnly && !(await dismissReaders(image));
  if (isRead || (await interruptMerges(image, false, () => [image.uuid])) !== undefined) {
    throw imageInUse(image.file, image);
  }
}

function describeInputOutput(loop: number): string {
  const direct = readText(`/sys/block/loop${loop}/loop/dio`);
  return direct === undefined ? 'not bound' : direct === '1' ? 'direct I/O' : 'buffered I/O';
}

function sharableDisk(path: string): PluginError {
  return new PluginError(
    'SharableVolume',
    `The image ${path} belongs to a sharable disk. Other hosts that use it would not see its new size. Stop its use on all hosts, and repeat the call.`,
  );
}
