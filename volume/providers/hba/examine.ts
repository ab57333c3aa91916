/** Finds out what a LUN of this host carries, and whether this host uses it. Never writes to the LUN. */

import { isHeld } from '../../../scsi/disks/device-io.ts';
import { askId } from '../../../scsi/disks/identity.ts';
import { mapNode, mapOf } from '../../../scsi/disks/multipath.ts';
import { type Disk, readDiskState, readSize } from '../../../scsi/disks/sysfs.ts';
import { type OpenDevices, usesOf } from '../../../scsi/disks/users.ts';
import { findContent } from '../../probe/content.ts';
import { sentenceOf, sentences } from '../../probe/failures.ts';
import type { Disk as DiskDescription } from '../../probe/lun.ts';
import type { HostLun } from './luns.ts';

/** A LUN that was examined. */
export interface ExaminedLun {
  readonly lun: HostLun;
  /** The device through which the LUN was read, such as `/dev/sdb`. */
  readonly device?: string;
  /** Undefined if the LUN could not be read. */
  readonly disk?: DiskDescription;
  /** Why the LUN could not be read, or how this host uses it. Without a full stop. */
  readonly problem?: string;
}

/** Milliseconds after which no further path is tried, because a broken path may take seconds to fail. */
const limit = 20_000;

/**
 * Examines a LUN through the first path that can read it. A path in standby only tells the LUN's id.
 *
 * @param open the processes that have disks open, listed before this call opened any.
 */
export async function examineLun(lun: HostLun, open: OpenDevices): Promise<ExaminedLun> {
  const running = lun.disks
    .filter((disk) => readDiskState(disk) === 'running')
    .toSorted((a, b) => Number(readSize(a.name) === 0n) - Number(readSize(b.name) === 0n));
  if (running.length === 0) return { lun, problem: `no path to it works: ${describeStates(lun.disks)}` };
  const failures: unknown[] = [];
  const end = performance.now() + limit;
  for (const { name } of running) {
    const device = `/dev/${name}`;
    try {
      const replacement = await describeReplacement(lun.identity?.id, device);
      if (replacement !== undefined) return { lun, problem: replacement };
      const disk = await readDisk(lun, device);
      const use = describeUses(lun, open) ?? (await describeHolder(lun, device));
      return { lun, device, disk, ...(use === undefined ? {} : { problem: use }) };
    } catch (error) {
      failures.push(error);
    }
    if (performance.now() > end) break;
  }
  return { lun, problem: `it cannot be read: ${sentences(failures)}` };
}

function describeStates(disks: readonly Disk[]): string {
  return disks.map((disk) => `/dev/${disk.name} is ${readDiskState(disk) || 'gone'}`).join(', ');
}

/**
 * Checks that a disk is still a path to its LUN. An array may give a LUN's number to another LUN, and the
 * kernel does not notice.
 *
 * @param scsiId of the LUN to which the disk was a path.
 * @returns if the LUN has changed, the new LUN and how to fix this, without a full stop; otherwise undefined.
 * @throws CommandError or PluginError if the disk does not answer.
 */
export async function describeReplacement(
  scsiId: string | undefined,
  device: string,
): Promise<string | undefined> {
  const now = await askId(device);
  if (now === scsiId) return undefined;
  if (now === undefined || now.startsWith('S')) {
    // An unavailable port may lack the page with the id. It cannot read either, so it harms no other LUN.
    const { readScsiDisk } = await import('../../../cluster/index.ts');
    await readScsiDisk(device, ({ read }) => read(0, 4096));
  }
  const who = now === undefined ? 'a LUN without a SCSI id' : `the LUN ${now}`;
  return `${device} now is ${who}; run "echo 1 >/sys/block/${device.slice('/dev/'.length)}/device/rescan" on this host`;
}

async function readDisk(lun: HostLun, device: string): Promise<DiskDescription> {
  const { size: bytes, blockSize, physicalBlockSize, thin, readOnly } = lun;
  const blocks = blockSize === 0 ? 0n : bytes / BigInt(blockSize);
  const { readScsiDisk } = await import('../../../cluster/index.ts');
  return await readScsiDisk(device, async ({ read, registeredKeys }) => {
    const keys = await registeredKeys().then(
      (registered) => ({ registeredKeys: registered }),
      (error: unknown) => ({ registeredKeys: undefined, keysProblem: sentenceOf(error) }),
    );
    const capacity = { bytes, blocks, blockSize, physicalBlockSize, thin };
    return { capacity, readOnly, ...keys, content: await findContent(capacity, read) };
  });
}

function describeUses({ identity, disks }: HostLun, open: OpenDevices): string | undefined {
  const map = identity === undefined ? undefined : mapOf(identity.id);
  const devices = [...disks.map(({ name }) => name), ...(map === undefined ? [] : [map.device])];
  const uses = [...new Set(devices.flatMap((name) => usesOf(name, open)))];
  if (uses.length === 0) return undefined;
  const more = uses.length > 3 ? ` and ${uses.length - 3} more` : '';
  return `this host uses it: ${uses.slice(0, 3).join(', ')}${more}`;
}

/** Some users, such as ZFS, appear neither as mounts nor as devices. */
async function describeHolder({ identity }: HostLun, device: string): Promise<string | undefined> {
  const map = identity === undefined ? undefined : mapOf(identity.id);
  const held = await isHeld(map === undefined ? device : mapNode(map));
  return held ? 'this host uses it: its kernel has opened it for itself alone' : undefined;
}
