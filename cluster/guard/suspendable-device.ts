/**
 * The device from which this host mounts an SR if its hosts fence by the storage: a device of device-mapper on the whole LUN (dmsetup(8)).
 * Its I/O can be suspended.
 *
 * A host that may be fenced suspends it, because a refused write is not always noticed: before Linux 5.3, gfs2 can count a journal as
 * written although the write has failed. A guest would then get an acknowledgement for lost data.
 */
import { createHash } from 'node:crypto';
import { existsSync, realpathSync } from 'node:fs';
import { basename } from 'node:path';
import { readArraySpace } from '../../src/array-space.ts';
import { run } from '../../src/commands/run.ts';
import { privateUuid } from '../../src/private-map.ts';
import { listFolder, readText } from '../../src/proc.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { waitUntil } from '../../src/wait.ts';
import { askMonitor } from './requests.ts';

/** How the names of these devices begin. */
const prefix = 'gfs2-sr-';

/** Milliseconds for one run of dmsetup, which waits for udev. */
const timeout = 20_000;
/** The same for a suspension, which waits for requests in flight. If it was killed, new requests would pass. */
const suspendTimeout = 3_600_000;
/** Milliseconds for which a busy udev may take to make a link in /dev/mapper, and between two checks. */
const linkTimeout = 120_000;
const linkPause = 50;
/** Milliseconds for which the monitor may take to resume a device, and between two checks. */
const resumeTimeout = 30_000;
const resumePause = 500;

/**
 * Creates the device of a LUN, in the place of an unused one.
 *
 * @returns the path to mount.
 * @throws CommandError with the message of dmsetup, like the functions below.
 */
export async function createSuspendable(scsiId: string, below: string): Promise<string> {
  const name = nameOf(scsiId);
  const path = `/dev/mapper/${name}`;
  try {
    await removeSuspendable(scsiId);
  } catch (error) {
    // The kernel still mounts it for a call that has given up.
    if (findDevice(scsiId) !== undefined) return path;
    throw error;
  }
  const table = tableOn(basename(realpathSync(below)));
  await run('dmsetup', ['create', name, '--uuid', privateUuid(name), '--table', table], {
    timeout: linkTimeout,
  });
  // On a busy host, the link can come after dmsetup has ended.
  await waitUntil(() => existsSync(path), { timeout: linkTimeout, every: linkPause });
  return path;
}

/** Removes the device after the unmount. Does nothing if there is none. */
export async function removeSuspendable(scsiId: string): Promise<void> {
  if (findDevice(scsiId) === undefined) return;
  try {
    await dmsetup('remove', '--retry', nameOf(scsiId));
  } catch (error) {
    // If the device is gone, dmsetup has only waited for a busy udev.
    if (findDevice(scsiId) !== undefined) throw error;
  }
}

/** Makes all requests to a LUN wait. */
export async function suspendIo(scsiId: string): Promise<void> {
  if (findDevice(scsiId) === undefined || isSuspended(scsiId)) return;
  try {
    await suspend(nameOf(scsiId));
  } catch (error) {
    // If two processes suspend the device at once, the kernel refuses the second.
    if (!isSuspended(scsiId)) throw error;
  }
}

/** Does the same by the number of the mounted device, such as `253:3`. Does nothing for other devices. */
export async function suspendIoOf(device: string): Promise<void> {
  const dm = `/sys/dev/block/${device}/dm`;
  const name = readText(`${dm}/name`) ?? '';
  if (name.startsWith(prefix) && readText(`${dm}/suspended`) !== '1') await suspend(name);
}

/**
 * Resumes the I/O of a mounted device. Does nothing for other devices.
 *
 * @param guarded the SCSI ids of LUNs that are left alone, because they may be suspended for another reason.
 */
export async function resumeIoOf(device: string, guarded: readonly string[]): Promise<void> {
  const dm = `/sys/dev/block/${device}/dm`;
  if (readText(`${dm}/suspended`) !== '1') return;
  const name = readText(`${dm}/name`) ?? '';
  if (name.startsWith(prefix) && !guarded.map(nameOf).includes(name)) await dmsetup('resume', name);
}

async function suspend(name: string): Promise<void> {
  // Waits neither for a sync of the filesystem, which needs other hosts, nor for lost paths.
  await run('dmsetup', ['suspend', '--nolockfs', '--noflush', name], { timeout: suspendTimeout });
}

/** Resumes the I/O to a LUN, unless its array has no space. For the monitor alone. */
export async function resumeIo(scsiId: string): Promise<void> {
  if (!isSuspended(scsiId)) return;
  const device = deviceNumberOf(scsiId) ?? '';
  if (readArraySpace(device)?.refusal === undefined) await dmsetup('resume', nameOf(scsiId));
}

/**
 * Makes the device as large as its LUN. A new table applies when the device is resumed. Only the monitor resumes it, because only the
 * monitor knows whether this host may write.
 *
 * @throws PluginError `SRUnavailable` if the monitor keeps the device suspended; as `askMonitor`.
 */
export async function growSuspendable(scsiId: string): Promise<void> {
  const device = findDevice(scsiId);
  if (device === undefined) return;
  const [below = ''] = listFolder(`/sys/block/${device}/slaves`);
  const hasGrown = (): boolean => sectorsOf(device) === sectorsOf(below);
  if (hasGrown()) return;
  // Without a monitor, the device would stay suspended.
  await askMonitor({ call: 'list' }, resumeTimeout);
  await dmsetup('load', nameOf(scsiId), '--table', tableOn(below));
  const applyTable = async (): Promise<boolean> => {
    if (hasGrown()) return true;
    await suspendIo(scsiId);
    await askMonitor({ call: 'check', scsiId }, resumeTimeout);
    return hasGrown();
  };
  if (await waitUntil(applyTable, { timeout: resumeTimeout, every: resumePause })) return;
  throw new PluginError(
    'SRUnavailable',
    `The SR cannot be grown now, because this host has suspended its writes to the LUN ${scsiId}. Repeat this after the SR has recovered.`,
  );
}

/** The number of a LUN's device, such as `253:3`. */
export function deviceNumberOf(scsiId: string): string | undefined {
  const device = findDevice(scsiId);
  return device && readText(`/sys/block/${device}/dev`);
}

function isSuspended(scsiId: string): boolean {
  const device = findDevice(scsiId);
  return device !== undefined && readText(`/sys/block/${device}/dm/suspended`) === '1';
}

/** The kernel's name of the device, such as `dm-3`. */
function findDevice(scsiId: string): string | undefined {
  const name = nameOf(scsiId);
  return listFolder('/sys/block').find((device) => readText(`/sys/block/${device}/dm/name`) === name);
}

/** The name has a hash, because an array can put any text into a SCSI id. */
export function nameOf(scsiId: string): string {
  return `${prefix}${createHash('sha256').update(scsiId).digest('hex').slice(0, 16)}`;
}

function sectorsOf(device: string): string | undefined {
  return readText(`/sys/class/block/${device}/size`);
}

function tableOn(device: string): string {
  return `0 ${sectorsOf(device)} linear /dev/${device} 0`;
}

async function dmsetup(...words: readonly string[]): Promise<void> {
  await run('dmsetup', words, { timeout });
}
