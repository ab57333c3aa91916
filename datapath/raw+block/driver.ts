import { closeSync, constants, openSync, realpathSync, statSync } from 'node:fs';
import { basename } from 'node:path';
import { waitsFor } from '../../src/call/deadline.ts';
import { faultPoint } from '../../src/fault-point.ts';
import { linkTarget, readText } from '../../src/proc.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { tryRead } from '../../src/try-read.ts';
import { waitUntil } from '../../src/wait.ts';
import { describeHolders, findHolders } from '../block-device/holders.ts';
import { type ActivationRecord, type ActivationState, listRecords } from '../disks/activation-state.ts';
import { deviceImplementations, pointDeviceLink, removeDeviceLink } from '../disks/device-link.ts';
import { type Activation, type Disk, type DiskDriver, forget, newRecord } from '../disks/driver.ts';
import { flushFile } from '../disks/flush.ts';
import { lossyTimeout, tolerate } from '../disks/lossy.ts';

/** Milliseconds for the users of a device to close it. */
const closeTimeout = 5_000;

/** A disk that is a block device of this host. */
export interface BlockRecord extends ActivationRecord {
  readonly scheme: 'raw+block';
  /** `major:minor`. */
  readonly number: string;
}

/** A block device, as the kernel shows it. */
export interface BlockDevice {
  readonly number: string;
  /** The path of its node, with all links resolved. */
  readonly node: string;
  /** Its name below /sys/class/block. */
  readonly name: string;
}

/** Block devices, served as they are. */
export const rawBlockDriver: DiskDriver<BlockRecord, BlockDevice> = {
  scheme: 'raw+block',
  title: 'Block devices',
  description: 'Serves block devices of this host, such as LUNs, as they are',
  isRecord: (record): record is BlockRecord => (record as Partial<BlockRecord>).scheme === 'raw+block',
  isSharable: true,
  check({ path }) {
    requireDevice(path);
  },
  listImplementations: ({ key }) => deviceImplementations(key),
  describeHost: () => [],
  describeServer({ path, number }, access) {
    const device = findDevice(path);
    return `${device?.number === number ? device.node : 'gone'}, ${access}`;
  },
  metersOf: ({ number }) => ({ device: deviceName(number) }),
  async find({ path }, record) {
    const device = findDevice(path);
    // Only a record shows that a device is in use as a disk.
    return device?.number === record?.number ? device : undefined;
  },
  serves: () => true,
  describe: ({ node }) => `is active as ${node}`,
  start,
  publish: ({ key }, { node }) => pointDeviceLink(key, node),
  async stop({ key }, { node, name }, record, lossy) {
    removeDeviceLink(key);
    await tolerate(lossy, () => untilClosed({ node, name }, lossy ? lossyTimeout : closeTimeout));
    if (record?.mode !== 'read-only') await tolerate(lossy, () => flushFile(node, lossy));
  },
  async cleanUp({ key }) {
    removeDeviceLink(key);
  },
};

/** @throws PluginError `DeviceInUse` after the timeout. */
async function untilClosed(
  { node, name }: Pick<BlockDevice, 'node' | 'name'>,
  timeout: number,
): Promise<void> {
  if (await waitUntil(() => findHolders(name).length === 0, { timeout, every: 20 })) return;
  throw new PluginError(
    'DeviceInUse',
    `${node} is still in use by ${describeHolders(name)}. Stop that use, and repeat the call.`,
  );
}

async function start(activation: Activation, state: ActivationState<BlockRecord>): Promise<void> {
  const { disk, domain, mode } = activation;
  const { key, path } = disk;
  const device = requireDevice(path);
  requireFree(disk, device, mode === 'read-only');
  const record: BlockRecord = {
    ...newRecord(activation),
    scheme: 'raw+block',
    number: device.number,
  };
  try {
    state.write(record);
    faultPoint('activate.intended');
    pointDeviceLink(key, device.node);
    faultPoint('activate.linked');
    state.write({ ...record, domains: [domain] });
    faultPoint('activate.recorded');
  } catch (error) {
    await forget(rawBlockDriver, disk, state);
    throw error;
  }
}

/** Finds a device by its path, which may be a link; undefined if there is none. */
export function findDevice(path: string): BlockDevice | undefined {
  return tryRead(() => {
    const node = realpathSync(path);
    const status = statSync(node);
    if (!status.isBlockDevice()) return undefined;
    // The bits are packed as by makedev(3).
    const major = ((status.rdev >>> 8) & 0xfff) | (Math.floor(status.rdev / 2 ** 32) & ~0xfff);
    const minor = (status.rdev & 0xff) | ((status.rdev >>> 12) & ~0xff);
    const number = `${major}:${minor}`;
    return { number, node, name: deviceName(number) ?? basename(node) };
  });
}

/** The kernel's name of a device by its `major:minor`; undefined if it does not exist. */
function deviceName(number: string): string | undefined {
  const target = linkTarget(`/sys/dev/block/${number}`);
  return target === undefined ? undefined : basename(target);
}

/** @throws PluginError `ImageMissing`, `NotAnImage`. */
export function requireDevice(path: string): BlockDevice {
  waitsFor(`the device ${path}`);
  const device = findDevice(path);
  if (device !== undefined) return device;
  if (statSync(path, { throwIfNoEntry: false }) === undefined) {
    throw new PluginError(
      'ImageMissing',
      `There is no device ${path}. Check if its storage is connected to this host.`,
    );
  }
  throw new PluginError('NotAnImage', `${path} is no block device. Use raw+file for an image in a file.`);
}

/** Fails if this host already uses the device, also under another path. */
function requireFree({ path, sharable }: Disk, { number, node, name }: BlockDevice, readOnly: boolean): void {
  const others = listRecords(rawBlockDriver.isRecord)
    .map(({ record }) => record)
    .filter((record) => record.number === number && record.path !== path && record.domains.length > 0);
  const rival = others.find(
    (other) => !(readOnly && other.mode === 'read-only') && !(sharable && other.sharable),
  );
  if (rival !== undefined) {
    throw new PluginError(
      'VolumeInUse',
      `The device ${path} is active on this host as ${rival.path}; deactivate it there first.`,
    );
  }
  if (readOnly) return;
  if (readText(`/sys/class/block/${name}/ro`) === '1') {
    throw new PluginError(
      'ImageFrozen',
      `The device ${path} is read-only; let this host write it, or use the disk read-only.`,
    );
  }
  if (sharable) return;
  try {
    // Mounts and devices on top of a device open it exclusively, so this open fails.
    closeSync(openSync(node, constants.O_RDWR | constants.O_EXCL | constants.O_NONBLOCK));
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code !== 'EBUSY') {
      throw new PluginError('ImageUnusable', `The device ${path} cannot be opened (${code}).`, {
        cause: error,
      });
    }
    throw new PluginError(
      'VolumeInUse',
      `The device ${path} is in use on this host by ${describeHolders(name)}. Stop that use first.`,
    );
  }
}
