/** Finds the LUNs below this host's shared filesystems in /sys. Sends no I/O to them. */

import { realpathSync } from 'node:fs';
import { basename } from 'node:path';
import { hostPaths } from '../../src/host-paths.ts';
import { linkTarget, listFolder, readText } from '../../src/proc.ts';
import { tryRead } from '../../src/try-read.ts';
import { clusterFilesystems } from '../filesystems.ts';

/** A path to a LUN. */
export interface ScsiDisk {
  /** Such as `sdb`. */
  readonly name: string;
  /** Such as `3:0:0:1`. It identifies the disk, because a later disk can get the same name. */
  readonly address: string;
}

export interface MountedLun {
  /** The number of the device that is mounted, such as `253:3`. */
  readonly device: string;
  /** The identification of the LUN for admins of the array. Undefined while this host has no path to the LUN. */
  readonly name: string | undefined;
  readonly disks: readonly ScsiDisk[];
}

export function mountedLuns(): readonly MountedLun[] {
  return clusterFilesystems().map(({ device }) => {
    const disks = disksBelow(device);
    return { device, name: disks[0] && describe(disks[0]), disks };
  });
}

/** Finds the disks below a device such as `253:3`, through multipath and other devices of device-mapper. */
function disksBelow(device: string): readonly ScsiDisk[] {
  const top = tryRead(() => basename(realpathSync(`${hostPaths.sys}/dev/block/${device}`)));
  if (top === undefined) return [];
  const below = (name: string): readonly string[] => {
    const slaves = listFolder(`${hostPaths.sys}/block/${name}/slaves`);
    return slaves.length === 0 ? [name] : slaves.flatMap(below);
  };
  return [...new Set(below(top))]
    .filter((name) => name.startsWith('sd'))
    .map((name) => ({
      name,
      address: basename(linkTarget(`${hostPaths.sys}/block/${name}/device`) ?? ''),
    }));
}

function describe({ name }: ScsiDisk): string {
  const read = (attribute: string): string =>
    readText(`${hostPaths.sys}/block/${name}/device/${attribute}`)?.trim() ?? '';
  return `${read('wwid') || name} (${read('vendor')} ${read('model')})`;
}
