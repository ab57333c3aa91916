/** The size of a LUN on this host. The kernel remembers the size from the time when it found the LUN. */
import { basename } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { readSize } from '../../../scsi/disks/sysfs.ts';
import { waitsFor } from '../../../src/call/deadline.ts';
import { PluginError } from '../../../src/smapi/errors.ts';
import type { LunUse, SeenSizes } from '../driver/transport.ts';
import { transportOf } from './transports.ts';

/** Milliseconds until this host must see one size of the LUN through all paths. */
const agreementTimeout = 30_000;

/** Waits until READ CAPACITY, every path and the multipath map report the same size, in bytes. */
export async function agreedSize(use: LunUse): Promise<bigint> {
  const { scsiId } = use;
  waitsFor(`all paths to the LUN ${scsiId} to show one size`, agreementTimeout + 60_000);
  const { rescan } = await transportOf(use);
  for (const end = performance.now() + agreementTimeout; ;) {
    const sizes = await rescan(use);
    const [size, ...others] = new Set(allSizes(sizes));
    if (size !== undefined && others.length === 0) return size;
    if (performance.now() > end) throw sizesDisagree(scsiId, sizes, 'grow');
    await sleep(1_000);
  }
}

/**
 * Reads the size of a LUN again before a mount, because another host may have grown the filesystem. gfs2 would withdraw at its first
 * access beyond the end of the device.
 *
 * @param device the device to mount: the multipath map, or one path.
 * @param needed bytes that the filesystem has at least.
 * @throws PluginError `SizesDisagree` if the device stays smaller than the LUN; `LunTooSmall`.
 */
export async function requireWholeLun(use: LunUse, device: string, needed: bigint): Promise<void> {
  const sizes = await (await transportOf(use)).rescan(use);
  // The link of a map may not exist yet.
  const size = sizes.map?.seen ?? readSize(basename(device));
  if (sizes.paths.some(({ reported = 0n }) => reported > size))
    throw sizesDisagree(use.scsiId, sizes, 'attach');
  const tooSmall = [...sizes.paths.flatMap(({ reported }) => reported ?? []), size].find(
    (bytes) => bytes < needed,
  );
  if (tooSmall === undefined) return;
  throw new PluginError(
    'LunTooSmall',
    `The LUN ${use.scsiId} has ${tooSmall} bytes, and its SR has ${needed}. Give the LUN its former size on the array.`,
  );
}

function allSizes({ paths, map }: SeenSizes): readonly bigint[] {
  const ofPaths = paths.flatMap(({ reported, seen }) => [reported ?? -1n, seen]);
  return map === undefined ? ofPaths : [...ofPaths, map.seen];
}

function sizesDisagree(scsiId: string, { paths, map }: SeenSizes, verb: 'grow' | 'attach'): PluginError {
  const parts = [
    ...paths.map(
      ({ name, reported, seen }) =>
        `${name} has ${seen} bytes and the LUN answers ${reported ?? 'nothing'} there`,
    ),
    ...(map === undefined ? [] : [`the multipath map ${map.device} has ${map.seen} bytes`]),
  ];
  return new PluginError(
    'SizesDisagree',
    `This host sees more than one size of the LUN ${scsiId}: ${parts.join('; ')}; repair the path that is behind, and ${verb} again.`,
  );
}
