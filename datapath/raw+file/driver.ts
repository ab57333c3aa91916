import { closeSync, existsSync, rmSync, statSync } from 'node:fs';
import { basename } from 'node:path';
import { dismissReaders, findSrImage, interruptMerges, type SrImage } from '../../formats/locks/index.ts';
import { waitsFor } from '../../src/call/deadline.ts';
import { Reverter } from '../../src/call/reverter.ts';
import { faultPoint } from '../../src/fault-point.ts';
import { recordImageHolder } from '../../src/locks/image-holder.ts';
import { readText } from '../../src/proc.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import type { ActivationState } from '../disks/activation-state.ts';
import { deviceImplementations, pointDeviceLink, removeDeviceLink } from '../disks/device-link.ts';
import { type Activation, type DiskDriver, newRecord } from '../disks/driver.ts';
import { flushFile } from '../disks/flush.ts';
import { hideDevices, unhideDevices } from '../disks/hidden-devices.ts';
import { lossyTimeout, tolerate } from '../disks/lossy.ts';
import { processPaths } from '../disks/paths.ts';
import type { RunningDisk } from '../disks/running-disk.ts';
import { requireWholeChain } from '../images/chain.ts';
import { checkImage, imageInUse, openLockedImage } from '../images/image.ts';
import type { LoopRecord } from '../kernel-path/records.ts';
import {
  bindingOf,
  bindLoop,
  findBinding,
  growLoop,
  type LoopBinding,
  loopIdentity,
  unbindLoop,
} from '../loop/binding.ts';
import { loadLoopModule, loopPath } from '../loop/control.ts';
import { prepareFlushDevice } from '../loop/flush-device.ts';
import {
  createLoopMap,
  findLoopMap,
  flushesLun,
  leadToLoop,
  refuseDiscardsAbove,
  sizeOf,
} from '../loop/loop-map.ts';
import { hasMaps, mapAbove, mapDevice, newMapName, removeMapWhenClosed } from '../map/map.ts';

/**
 * Milliseconds for the users of a device to close it. With `lossy`, the kernel waits for them in the
 * background.
 */
const unbindTimeout = 5_000;

/** Raw images, served by loop devices. */
export const rawFileDriver: DiskDriver<LoopRecord, LoopBinding> = {
  scheme: 'raw+file',
  title: 'Raw image files',
  description:
    'Serves raw disk images in files through loop devices, with direct I/O where the filesystem allows it',
  isRecord: (record): record is LoopRecord => Number.isSafeInteger((record as Partial<LoopRecord>).loop),
  isSharable: true,
  servesVolumes: true,
  dropsFlushes: ({ loop }) => !flushesLun(loop),
  async check({ path }) {
    checkImage(path, 'raw');
    await loadLoopModule();
  },
  async listImplementations({ key, path }) {
    await prepareFlushDevice(path);
    return deviceImplementations(key);
  },
  describeHost: () => [
    `loop devices: ${existsSync('/dev/loop-control') ? 'available' : 'missing, load the module loop'}`,
  ],
  describeServer: ({ loop }, access) => `${loopPath(loop)}, ${access}, ${describeInputOutput(loop)}`,
  metersOf: ({ loop }) => ({ device: basename(frontOf(loop)) }),
  async find(disk, record) {
    if (record === undefined) return await findBinding(loopIdentity(disk));
    // The kernel opens no device while sync(2) of any process flushes it.
    waitsFor(`the storage to flush ${loopPath(record.loop)}`);
    const binding = await bindingOf(record.loop, loopIdentity(disk));
    waitsFor(`the storage of the image ${disk.path}`);
    return binding;
  },
  serves: ({ clearing }) => !clearing,
  describe: ({ number }) => `is active as ${loopPath(number)}`,
  start,
  control: async ({ key }, _loop, record, state) => control(key, record, state),
  publish({ key }, { number }, { idle }) {
    // The next user must not write to the image of the idle process.
    if (idle !== undefined) rmSync(processPaths(key).nbd, { force: true });
    pointDeviceLink(key, frontOf(number));
  },
  async stop(disk, loop, _record, lossy) {
    if (!loop.readOnly) await tolerate(lossy, () => flushFile(frontOf(loop.number), lossy));
    // Remove the link before the device is free, or the path would lead to another disk.
    removeDeviceLink(disk.key);
    await releaseLoop(loop.number, disk, lossy ? lossyTimeout : unbindTimeout);
    unhideDevices(disk.key);
  },
  async cleanUp({ key }, record) {
    removeDeviceLink(key);
    // A call has died before the map had a table.
    if (record?.map !== undefined && record.domains.length === 0) await removeIfPresent(record.map);
    if (record?.idle !== undefined)
      await (await import('../kernel-path/leave.ts')).killIdleProcess(key, record.idle);
    unhideDevices(key);
  },
};

/** The device that the users of a loop device open. */
function frontOf(loop: number): string {
  const map = findLoopMap(loop);
  return map === undefined ? loopPath(loop) : `/dev/${map.node}`;
}

async function releaseLoop(loop: number, disk: Activation['disk'], timeout: number): Promise<void> {
  const map = mapAbove(`loop${loop}`);
  if (map !== undefined) await removeIfPresent(map.name, map.node);
  await unbindLoop(loop, loopIdentity(disk), timeout);
}

/** After an earlier attempt, the map disappears with its last user at any moment. */
async function removeIfPresent(map: string, node?: string): Promise<void> {
  if (mapDevice(map, node) === undefined) return;
  await removeMapWhenClosed(map).catch((error: unknown) => {
    if (mapDevice(map, node) !== undefined) throw error;
  });
}

function control(key: string, record: LoopRecord, state: ActivationState<LoopRecord>): RunningDisk {
  const { path, sharable, loop } = record;
  const map = findLoopMap(loop);
  const followFile = async (): Promise<void> => {
    growLoop(loop);
    faultPoint('live-resize.loop-grown');
    if (map !== undefined) await leadToLoop(map.name, record);
  };
  const running: RunningDisk = {
    async recover() {
      if (record.idle !== undefined)
        await (await import('../kernel-path/leave.ts')).endIdleProcess(key, state);
      // A call has grown the file, and died before the devices followed.
      if (!sharable && sizeOf(basename(frontOf(loop))) !== statSync(path).size) await followFile();
      refuseDiscardsAbove(record);
    },
    async grow(_, growFile) {
      if (sharable) throw sharableDisk(path);
      await growFile();
      faultPoint('live-resize.resized');
      await followFile();
    },
  };
  if (map === undefined || sharable) return running;
  return {
    ...running,
    prepare: async (image) =>
      await (await import('../kernel-path/leave.ts')).prepareOverlay(key, map, record, state, image),
  };
}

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
    const isMapped = ofSr !== undefined && disk.disk !== undefined && !readOnly && (await hasMaps());
    const record = { ...newRecord(activation), map: isMapped ? newMapName() : undefined };
    faultPoint('activate.image-locked');
    reverter.add(() => state.remove());
    reverter.add(() => unhideDevices(disk.key));
    const loop = await bindLoop(image, loopIdentity(disk), readOnly, (number) => {
      state.write({ ...record, loop: number });
      hideDevices(disk.key, [`loop${number}`]);
      faultPoint('activate.intended');
    });
    reverter.add(() => releaseLoop(loop, disk, unbindTimeout));
    faultPoint('activate.bound');
    if (record.map !== undefined) await createLoopMap(record.map, { loop, path: disk.path });
    pointDeviceLink(disk.key, frontOf(loop));
    reverter.add(() => removeDeviceLink(disk.key));
    faultPoint('activate.linked');
    state.write({ ...record, loop, domains: [domain] });
    faultPoint('activate.recorded');
    reverter.keep();
  } finally {
    closeSync(image);
  }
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
