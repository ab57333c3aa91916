/** Block devices of the kernel's NBD client (nbd.ko), which dom0's other block drivers and Xen's blkback use. */
import { closeSync, existsSync, openSync, realpathSync } from 'node:fs';
import { release } from 'node:os';
import { waitsFor } from '../../src/call/deadline.ts';
import { programName, readLines } from '../../src/proc.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { waitUntil } from '../../src/wait.ts';
import { findHolders } from '../block-device/holders.ts';
import { dropScheduler } from '../block-device/scheduler.ts';
import type { LowerDevice } from '../map/map.ts';
import { deviceSize, disconnect, nbdKernel, setDisconnectOnClose, sizeOf } from './kernel.ts';
import {
  devicesOfXapi,
  hasClaimed,
  makeDevices,
  makeDevicesOfXapi,
  releaseNumber,
  takeNumber,
} from './numbers.ts';
import { openExport } from './open-export.ts';

/** Milliseconds for the kernel to disconnect a device. */
const kernelTimeout = 5_000;

/** A device that is connected to one of our servers, or will be. */
export interface NbdDevice {
  readonly number: number;
  /** Bytes of the disk. */
  readonly size: number;
  /** The path of the server's socket, or of a link to it. */
  readonly socket: string;
  /** The process that connected the device, as the kernel shows it. Undefined until that is known. */
  readonly client?: string;
}

/** `/dev/nbd<number>`. */
export function nbdPath({ number }: NbdDevice): string {
  return `/dev/nbd${number}`;
}

/** The device as a map needs it. */
export function asLower({ number, size }: NbdDevice): LowerDevice {
  return { name: `nbd${number}`, size };
}

/** Whether the kernel's module is loaded. */
export function isNbdLoaded(): boolean {
  return existsSync('/sys/module/nbd');
}

/**
 * Whether this host has NBD devices. Loads the kernel's module if necessary, and makes the devices for xapi.
 *
 * @throws PluginError `NbdFailed`.
 */
export async function hasNbdDevices(): Promise<boolean> {
  if (!isNbdLoaded() && existsSync(`/lib/modules/${release()}`)) {
    const { CommandError, run } = await import('../../src/commands/run.ts');
    try {
      // Partitions are the guest's business.
      await run('modprobe', ['nbd', 'max_part=0', `nbds_max=${devicesOfXapi}`]);
    } catch (error) {
      // The kernel has no such module.
      if (!(error instanceof CommandError)) throw error;
    }
  }
  if (!isNbdLoaded()) return false;
  makeDevicesOfXapi(nbdKernel);
  return true;
}

/** As {@link hasNbdDevices}, and makes devices for the next disks, so that their activations are short. */
export async function prepareNbdDevices(): Promise<boolean> {
  if (!(await hasNbdDevices())) return false;
  for (const number of makeDevices(nbdKernel)) dropScheduler(`nbd${number}`);
  return true;
}

/**
 * Connects a free device to a server.
 *
 * @param socket of the server; `name` is that of its export.
 * @param onChosen receives the device before it is connected, so that a record can name it.
 * @throws PluginError `NbdFailed`.
 */
export async function connectNbd(
  { socket, name, readOnly }: NbdServer,
  onChosen: (device: NbdDevice) => void,
): Promise<NbdDevice> {
  waitsFor('an NBD device to be connected');
  using opened = openExport(socket, name);
  const { size } = opened;
  const number = await takeNumber(
    nbdKernel,
    socket,
    (chosen) => onChosen({ number: chosen, size, socket }),
    (chosen) => nbdKernel.connect(chosen, opened, readOnly),
  );
  const device = { number, size, socket, client: nbdKernel.clientOf(number) ?? '' };
  const found = sizeOf(number);
  if (found === deviceSize(size)) {
    dropScheduler(`nbd${number}`);
    return device;
  }
  await dropNbd(device);
  throw new PluginError(
    'NbdFailed',
    `${nbdPath(device)} has ${found} bytes, and not the ${size} of its disk.`,
  );
}

/** An export to connect to. */
export interface NbdServer {
  readonly socket: string;
  readonly name: string;
  readonly readOnly: boolean;
}

/** Whether a device is still connected as its record says. */
export function isConnected({ number, size, socket, client }: NbdDevice): boolean {
  const now = nbdKernel.clientOf(number);
  // One process connects many devices, so only the claim shows that no other disk has got the device.
  const isClaimed = hasClaimed(number, socket);
  if (now === undefined || isClaimed === false) return false;
  if (client !== undefined) return now === client;
  // A call chose this device and died before it recorded the connection. Another disk of the same size may
  // have taken the device since then. In that case, our server has no client.
  return (
    sizeOf(number) === deviceSize(size) &&
    countClients(socket) > 0 &&
    (isClaimed === true || !existsSync(`/proc/${now}`) || programName(Number(now)) === 'nbd-client')
  );
}

/** Counts the clients of a server's socket (state 03 in /proc/net/unix, proc_net(5)). */
export function countClients(socket: string): number {
  let path = socket;
  try {
    path = realpathSync(socket);
  } catch {
    // The socket's file was removed, but existing connections still show its path.
  }
  return readLines('/proc/net/unix').filter((line) => {
    const fields = line.trim().split(/\s+/);
    return fields[5] === '03' && fields.slice(7).join(' ') === path;
  }).length;
}

/**
 * Disconnects a device even if it is in use. All its I/O fails from then on.
 *
 * @returns whether the device is free. Otherwise it becomes free when its last user closes it, and is not
 * reused before.
 */
export async function dropNbd(device: NbdDevice, timeout = kernelTimeout): Promise<boolean> {
  const wasConnected = isConnected(device);
  if (wasConnected) disconnect(device.number);
  const isFree = await untilDisconnected(device, timeout);
  // After a growth, a later connection of the same disk can have the device and its claim.
  const isReused =
    !wasConnected && device.client !== undefined && nbdKernel.clientOf(device.number) !== undefined;
  if (!isReused) releaseNumber(device.number, device.socket);
  return isFree;
}

/**
 * Disconnects a device as soon as it has no users. The kernel counts them, so no process is searched.
 *
 * @returns false if the device is still in use after the timeout. It stays connected then.
 */
export async function dropUnusedNbd(device: NbdDevice, timeout: number): Promise<boolean> {
  if (!isConnected(device)) return true;
  if (!setDisconnectOnClose(device.number, true)) return await dropWithoutHolders(device, timeout);
  // The kernel acts only when a user closes the device.
  closeSync(openSync(nbdPath(device), 'r'));
  if (await untilDisconnected(device, timeout)) return true;
  keepConnected(device);
  return false;
}

/** Undoes a {@link dropUnusedNbd} that has not disconnected the device. */
export function keepConnected(device: NbdDevice): void {
  if (isConnected(device)) setDisconnectOnClose(device.number, false);
}

/** For a device that an earlier version connected by an nbd-client without netlink. */
async function dropWithoutHolders(device: NbdDevice, timeout: number): Promise<boolean> {
  const isClosed = await waitUntil(() => findHolders(`nbd${device.number}`).length === 0, {
    timeout,
    every: 20,
  });
  return isClosed && (await dropNbd(device));
}

async function untilDisconnected(device: NbdDevice, timeout: number): Promise<boolean> {
  return await waitUntil(() => !isConnected(device), { timeout, every: 20, atFirst: 1 });
}
