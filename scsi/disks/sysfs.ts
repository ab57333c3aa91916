/** Reads disks and the devices on top of them from /sys. */

import { readdirSync, readFileSync, readlinkSync, realpathSync, statSync } from 'node:fs';
import { basename } from 'node:path';
import { hostPaths } from '../../src/host-paths.ts';
import { tryRead } from '../../src/try-read.ts';

/** A SCSI disk in /sys. */
export interface Disk {
  /** Such as `sdb`. */
  readonly name: string;
  /** Such as `3:0:0:20`. */
  readonly scsiAddress: string;
}

/** A device of the device mapper in /sys. */
export interface MapAttributes {
  /** Such as `dm-3`. */
  readonly device: string;
  readonly name: string;
  /** The UUIDs of multipath maps begin with `mpath-`. */
  readonly uuid: string;
}

/** All SCSI disks of any transport, in the order of their names. */
export function readAllDisks(): readonly Disk[] {
  const disks = listSys('block').flatMap((name) => {
    const scsiAddress = scsiAddressOf(name);
    return scsiAddress === undefined ? [] : [{ name, scsiAddress }];
  });
  // sdaa comes after sdz.
  return disks.toSorted((a, b) => a.name.length - b.name.length || (a.name < b.name ? -1 : 1));
}

/** The SCSI address of a block device; undefined if it is not a SCSI device, or no longer exists. */
function scsiAddressOf(name: string): string | undefined {
  return tryRead(() => {
    const device = basename(readlinkSync(`${hostPaths.sys}/block/${name}/device`));
    return /^\d+(:\d+){3}$/.test(device) ? device : undefined;
  });
}

/** The kernel's state of a disk. */
export function readDiskState({ name }: Disk): string {
  return readSysText(`block/${name}/device/state`);
}

/** A page of vital product data, as the kernel last read it; undefined if the disk has none. */
export function readDiskPage({ name }: Disk, page: '80' | '83'): Uint8Array | undefined {
  const bytes = read(`block/${name}/device/vpd_pg${page}`);
  return bytes?.length === 0 ? undefined : bytes;
}

/** The strings of a disk's INQUIRY data. They are getters, because few SCSI ids need them. */
export function readDiskStrings({ name }: Disk): { readonly vendor: string; readonly product: string } {
  return {
    get vendor() {
      return readSysText(`block/${name}/device/vendor`);
    },
    get product() {
      return readSysText(`block/${name}/device/model`);
    },
  };
}

/**
 * A number that identifies this instance of a disk, because a later disk may get the same name and address.
 * It is the inode of the disk's folder, which the kernel does not use again. Undefined if the disk no longer
 * exists.
 */
export function readInstance(device: string): number | undefined {
  return statSync(`${hostPaths.sys}/block/${device}/`, { throwIfNoEntry: false })?.ino;
}

/** The file of a disk's `attribute`, such as `delete` or `rescan`. */
export function unitFile(disk: string, attribute: string): string {
  return `${hostPaths.sys}/block/${disk}/device/${attribute}`;
}

/** Bytes of a block device, such as `sdb` or `dm-3`. */
export function readSize(device: string): bigint {
  // The file counts units of 512 bytes, independent of the device's block size.
  return BigInt(readSysText(`block/${device}/size`) || '0') * 512n;
}

/** More attributes of a disk in /sys. */
export interface DiskAttributes {
  readonly revision: string;
  /** Bytes of a logical and of a physical block. */
  readonly blockSize: number;
  readonly physicalBlockSize: number;
  /** Whether the array is thin-provisioned, so that a discard frees space. */
  readonly thin: boolean;
  readonly readOnly: boolean;
}

export function readDiskAttributes({ name, scsiAddress }: Disk): DiskAttributes {
  const blockSize = Number(readSysText(`block/${name}/queue/logical_block_size`));
  return {
    revision: readSysText(`block/${name}/device/rev`).trim(),
    blockSize,
    physicalBlockSize: Number(readSysText(`block/${name}/queue/physical_block_size`)) || blockSize,
    thin: readSysText(`class/scsi_disk/${scsiAddress}/thin_provisioning`) === '1',
    readOnly: readSysText(`block/${name}/ro`) === '1',
  };
}

/** Whether a SCSI device is a disk, not a tape, an enclosure or a CD drive. */
export function isDisk({ name }: Disk): boolean {
  return readSysText(`block/${name}/device/type`) === '0';
}

/** The number of a block device, such as `8:16`. */
export function readDeviceNumber(device: string): string {
  return readSysText(`block/${device}/dev`);
}

/** The block devices on top of a block device, and its partitions. */
export function readHolders(device: string): readonly string[] {
  const partitions = listSys(`block/${device}`).filter(
    (name) => name.startsWith(device) && readSysText(`block/${device}/${name}/partition`) !== '',
  );
  const ofPartitions = partitions.flatMap((name) => listSys(`block/${device}/${name}/holders`));
  return [...partitions, ...listSys(`block/${device}/holders`), ...ofPartitions];
}

/** Whether a device of the device mapper is on top of a disk. Both are given by their paths. */
export function isOn(upper: string, disk: string): boolean {
  const [above, below] = [deviceName(upper), deviceName(disk)];
  return above !== undefined && below !== undefined && readHolders(below).includes(above);
}

/** A device of the device mapper; undefined if `device` is another kind of device. */
export function readMap(device: string): MapAttributes | undefined {
  const name = readSysText(`block/${device}/dm/name`);
  return name === '' ? undefined : { device, name, uuid: readSysText(`block/${device}/dm/uuid`) };
}

/** All devices of the device mapper. */
export function readMaps(): readonly MapAttributes[] {
  return listSys('block')
    .filter((name) => name.startsWith('dm-'))
    .flatMap((name) => readMap(name) ?? []);
}

/**
 * The name of a device for any path to it, such as `dm-3` for `/dev/mapper/x`; undefined if it does not
 * exist.
 */
export function deviceName(path: string): string | undefined {
  return tryRead(() => basename(realpathSync(path)));
}

/** The text of a file in /sys; empty if there is no such file. */
export function readSysText(file: string): string {
  return (read(file)?.toString('latin1') ?? '').replace(/\n$/, '');
}

// Treats an unreadable file as missing, because devices may disappear at any time.
function read(file: string): Buffer | undefined {
  return tryRead(() => readFileSync(`${hostPaths.sys}/${file}`));
}

/** The names in a folder of /sys; none if there is no such folder. */
export function listSys(folder: string): readonly string[] {
  return tryRead(() => readdirSync(`${hostPaths.sys}/${folder}`)) ?? [];
}
