/** The block device of a disk that a process serves, as the disk's record describes it. */
import { basename } from 'node:path';
import { faultPoint } from '../../src/fault-point.ts';
import { log } from '../../src/posix/log.ts';
import { readText } from '../../src/proc.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { waitUntil } from '../../src/wait.ts';
import { describeHolders } from '../block-device/holders.ts';
import { pointDeviceLink, removeDeviceLink } from '../disks/device-link.ts';
import { flushFile } from '../disks/flush.ts';
import { hideDevices, unhideDevices } from '../disks/hidden-devices.ts';
import { lossyTimeout, tolerate } from '../disks/lossy.ts';
import {
  createMap,
  devicesBelow,
  hasMaps,
  mapAbove,
  mapDevice,
  newMapName,
  removeMap,
  removeUnusedMap,
} from '../map/map.ts';
import {
  asLower,
  connectNbd,
  dropNbd,
  dropUnusedNbd,
  isConnected,
  keepConnected,
  type NbdDevice,
  type NbdServer,
  nbdPath,
} from './device.ts';
import { deviceSize, disconnect } from './kernel.ts';
import { laterDevices } from './remap.ts';

/** Milliseconds for the users of a device to close it. */
const closeTimeout = 5_000;

/** A disk's block device, or one that will be connected. */
export interface DiskDevice extends NbdDevice {
  /** The map in front, which users open instead. Absent if the disk is only read, or if the host has no device-mapper. */
  readonly map?: string;
  /** The kernel's name of the map, such as `dm-3`. Absent until the map exists, and in records of earlier versions. */
  readonly mapNode?: string | undefined;
}

/**
 * Gives a disk a block device.
 *
 * @param canGrow whether the disk may grow while it runs.
 * @param note writes the known details into the disk's record.
 * @throws as connectNbd; CommandError.
 */
export async function connectDevice(
  key: string,
  server: NbdServer,
  canGrow: boolean,
  note: (device: DiskDevice) => void,
): Promise<DiskDevice> {
  let map: Pick<DiskDevice, 'map'> = {};
  const canChange = canGrow && (await hasMaps());
  const connected = await connectNbd(server, (chosen) => {
    // A map also hides the end of an NBD device that is larger than its disk.
    if (canChange || deviceSize(chosen.size) !== chosen.size) map = { map: newMapName() };
    note({ ...chosen, ...map });
    hideDevices(key, [`nbd${chosen.number}`]);
    faultPoint('activate.chosen');
  });
  let device: DiskDevice = { ...connected, ...map };
  faultPoint('activate.connected');
  note(device);
  if (device.map !== undefined) await createMap(device.map, asLower(device), server.readOnly);
  faultPoint('activate.mapped');
  if (device.map !== undefined) {
    device = { ...device, mapNode: mapAbove(asLower(device).name)?.node };
    note(device);
  }
  publishDevice(key, device);
  faultPoint('activate.linked');
  return device;
}

/** The path of a disk's device. */
export function devicePath(device: DiskDevice): string {
  const map = findMap(device);
  return map === undefined ? nbdPath(device) : `/dev/${map}`;
}

/** Makes sure that the users of an active disk find its block device, if it has one. */
export function publishDevice(key: string, device: DiskDevice | undefined): void {
  if (device !== undefined) pointDeviceLink(key, devicePath(device));
}

/** Publishes the device of a disk that is activated again, after a release that may have died while it waited. */
export function republishDevice(key: string, device: DiskDevice | undefined, wasReleased: boolean): void {
  if (wasReleased && device !== undefined && device.map === undefined) keepConnected(device);
  publishDevice(key, device);
}

/** Whether a disk's block device, if it has one, is still connected. Only our calls should disconnect it. */
export function hasItsDevice(device: DiskDevice | undefined): boolean {
  return device === undefined || isDeviceConnected(device);
}

/** Whether a disk's device is connected, as far as the kernel shows that. */
export function isDeviceConnected(device: DiskDevice): boolean {
  if (device.map === undefined) return isConnected(device);
  return devicesBelow(device.map, device.mapNode).some(
    (name) => readText(`/sys/block/${name}/pid`) !== undefined,
  );
}

/**
 * Disconnects a disk's block device.
 *
 * With `lossy`, processes that still have the device open lose it. Otherwise no later call would stop the
 * disk's process and release the image for other hosts.
 *
 * @param isWritten whether the disk could be written.
 * @throws PluginError `FlushFailed`, and `DeviceInUse`, without `lossy`.
 */
export async function disconnectDevice(
  key: string,
  device: DiskDevice | undefined,
  isWritten: boolean,
  lossy: boolean,
): Promise<void> {
  const flush = async (): Promise<void> => {
    if (device === undefined || !isWritten || !isDeviceConnected(device)) return;
    await tolerate(lossy, () => flushFile(devicePath(device), lossy));
  };
  await flush();
  // Remove the link before the device is free, or the path would lead to another disk.
  removeDeviceLink(key);
  if (device === undefined) return;
  try {
    await dropWhenClosed(device, lossy ? lossyTimeout : closeTimeout);
  } catch (error) {
    if (!lossy || !(error instanceof PluginError && error.name === 'DeviceInUse')) throw error;
    log('warning', `${error.message} It is disconnected all the same.`);
    await flush();
  }
  if ((await drop(key, device, lossy)) || lossy) return;
  throw new PluginError(
    'DeviceInUse',
    `The kernel does not release ${devicePath(device)}, which ${describeHolders(deviceName(device))} has open. See its log, and repeat the call.`,
  );
}

/** Fails the requests of a device whose server has closed its socket. They would wait for days. The device stays the disk's. */
export function cutDevice(key: string, device: DiskDevice): void {
  for (const each of [device, ...laterDevices(key).devices]) if (isConnected(each)) disconnect(each.number);
}

/** Removes a disk's block device after the disk's process has ended. */
export async function removeDevice(key: string, device: DiskDevice | undefined): Promise<void> {
  removeDeviceLink(key);
  if (device !== undefined) await drop(key, device, true);
}

/** Removes the device that users open, after they have closed it. Otherwise their I/O would fail. */
async function dropWhenClosed(device: DiskDevice, timeout: number): Promise<void> {
  const isDropped =
    device.map === undefined
      ? await dropUnusedNbd(device, timeout)
      : await dropUnusedMap(device.map, device, timeout);
  if (isDropped) return;
  const name = deviceName(device);
  throw new PluginError(
    'DeviceInUse',
    `/dev/${name} is still in use by ${describeHolders(name)}. Stop that use, and repeat the call.`,
  );
}

async function dropUnusedMap(map: string, device: DiskDevice, timeout: number): Promise<boolean> {
  // The users of a map without a connection have lost their disk already.
  const isDropped = async (): Promise<boolean> =>
    findMap(device) === undefined || (await removeUnusedMap(map)) || !isDeviceConnected(device);
  return await waitUntil(isDropped, { timeout, every: 250, atFirst: 5 });
}

/** Disconnects a device and its map, even if they are in use. Returns whether all NBD devices of the disk are free. */
async function drop(key: string, device: DiskDevice, lossy: boolean): Promise<boolean> {
  if (device.map !== undefined && findMap(device) !== undefined) await removeMap(device.map);
  let isFree = true;
  for (const each of [device, ...laterDevices(key).devices]) {
    isFree = (await dropNbd(each, lossy ? lossyTimeout : undefined)) && isFree;
  }
  if (isFree || lossy) unhideDevices(key);
  return isFree;
}

function deviceName(device: DiskDevice): string {
  return basename(devicePath(device));
}

function findMap({ map, mapNode }: DiskDevice): string | undefined {
  return map === undefined ? undefined : mapDevice(map, mapNode);
}
