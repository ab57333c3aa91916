/** Xen's back ends of guests' disks (blkback), as the kernel shows them. */
import { hostPaths } from '../../src/host-paths.ts';
import { listFolder, readText } from '../../src/proc.ts';

/** A guest's disk that Xen serves from a block device of this host. */
export interface BackEnd {
  /** Such as `vbd-3-51712`: the guest's domain, and the number of the disk there. */
  readonly name: string;
  /** `major:minor` of the device. */
  readonly device: string;
}

/** Lists the back ends of all guests. */
export function listBackEnds(): readonly BackEnd[] {
  const folder = `${hostPaths.sys}/bus/xen-backend/devices`;
  return listFolder(folder).flatMap((name) => {
    const device = readText(`${folder}/${name}/physical_device`);
    // The kernel writes both numbers in hexadecimal.
    const numbers = device?.split(':').map((part) => Number.parseInt(part, 16));
    return numbers === undefined ? [] : [{ name, device: numbers.join(':') }];
  });
}

/** Whether a block device, such as `nbd3`, has requests that it has not answered. */
export function hasRequests(device: string | undefined): boolean {
  return (
    device !== undefined && /[1-9]/.test(readText(`${hostPaths.sys}/class/block/${device}/inflight`) ?? '')
  );
}
