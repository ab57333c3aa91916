/** Tells the disks inside or beside one host from the LUNs of an array. */

import { realpathSync } from 'node:fs';
import { hostPaths } from '../../src/host-paths.ts';
import { tryRead } from '../../src/try-read.ts';
import { type Disk, readDiskStrings, readSysText } from './sysfs.ts';

/** The drivers of RAID controllers. */
const raidDrivers = /^(?:megaraid|hpsa|smartpqi|aacraid|arcmsr|3w-|cciss|mpi3mr|hptiop|ips$|ipr$)/;

/**
 * Why other hosts cannot see a disk, such as `a USB disk`; undefined if they may.
 *
 * @param paths all paths to the disk. A controller that has two paths to a disk leads to an external array.
 */
export function describeLocal(paths: readonly [Disk, ...Disk[]]): string | undefined {
  const [disk] = paths;
  const place = placeOf(disk);
  if (/\/(?:session\d+|rport-[^/]+)\//.test(place)) return undefined;
  if (/\/usb\d+\//.test(place)) return 'a USB disk';
  if (/\/ata\d+\//.test(place) || readDiskStrings(disk).vendor.trim() === 'ATA') return 'a SATA disk';
  if (readSysText(`block/${disk.name}/removable`) === '1') return 'a removable disk';
  const driver = readSysText(`class/scsi_host/host${disk.scsiAddress.split(':', 1)[0]}/proc_name`);
  return paths.length === 1 && raidDrivers.test(driver) ? 'a disk of a RAID controller' : undefined;
}

/** The way from the host's buses to a disk; empty if the disk has just disappeared. */
function placeOf({ name }: Disk): string {
  return (
    tryRead(() => realpathSync(`${hostPaths.sys}/block/${name}/device`).replace(/^.*\/devices\//, '/')) ?? ''
  );
}
