/** The LUNs that this host's kernel knows. No LUN is asked, because a request could hang. */

import { rememberedIdentity } from '../../../scsi/disks/identity.ts';
import {
  type Disk,
  type DiskAttributes,
  isDisk,
  readAllDisks,
  readDiskAttributes,
  readDiskPage,
  readDiskStrings,
  readSize,
} from '../../../scsi/disks/sysfs.ts';
import type { ScsiIdentity } from '../../../scsi/udev-id.ts';

/** A LUN, connected by any transport. */
export interface HostLun extends DiskAttributes {
  /** Undefined if the LUN has no SCSI id. */
  readonly identity: ScsiIdentity | undefined;
  readonly vendor: string;
  readonly product: string;
  readonly serial: string;
  /** Bytes. */
  readonly size: bigint;
  /** One disk for each path. */
  readonly disks: readonly [Disk, ...Disk[]];
  /** Why the paths may lead to different LUNs. Without a full stop. */
  readonly pathsProblem?: string;
}

/** All LUNs, in the order of their disks' names. */
export function listLuns(): readonly HostLun[] {
  const disks = readAllDisks().filter(isDisk);
  const identities = new Map(disks.map((disk) => [disk, rememberedIdentity(disk)]));
  // A disk without a SCSI id counts as a LUN of its own.
  const groups = Map.groupBy(disks, (disk) => identities.get(disk)?.id ?? disk);
  return [...groups.values()].flatMap((group) => {
    const [first, ...others] = group;
    return first === undefined ? [] : describeLun(identities.get(first), [first, ...others]);
  });
}

function describeLun(identity: ScsiIdentity | undefined, disks: readonly [Disk, ...Disk[]]): HostLun {
  // A path that was unavailable when the kernel found it has no size, and may lack pages.
  const first = disks.find(({ name }) => readSize(name) > 0n) ?? disks[0];
  const shown = describeDisk(first);
  const descriptions = disks.map(describeDisk);
  const differs = (['vendor', 'product', 'serial'] as const).some(
    (field) => new Set(descriptions.map((each) => each[field]).filter((text) => text !== '')).size > 1,
  );
  return {
    ...{ identity, disks, size: readSize(first.name) },
    ...readDiskAttributes(first),
    ...shown,
    ...(differs ? { pathsProblem: describeDifference(disks) } : {}),
  };
}

function describeDisk(disk: Disk): Pick<HostLun, 'vendor' | 'product' | 'serial'> {
  const { vendor, product } = readDiskStrings(disk);
  const serial = Buffer.from(readDiskPage(disk, '80')?.subarray(4) ?? []).toString('latin1');
  const plain = (text: string): string => text.replaceAll(/[^\x20-\x7e]/g, ' ').trim();
  return { vendor: plain(vendor), product: plain(product), serial: plain(serial) };
}

function describeDifference(disks: readonly Disk[]): string {
  const names = disks.map(({ name }) => name).join(' and ');
  return `${names} have one SCSI id but differ in vendor, product or serial number. Hosts would take them for one disk, and destroy both. Give each LUN its own serial number on the array`;
}
