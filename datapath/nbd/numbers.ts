/**
 * Shares the numbers of NBD devices with xapi.
 *
 * xapi takes the first free device from /dev/nbd0 to /dev/nbd999. It makes no devices, and gives up at the
 * first missing one (nbd_client_manager.py of xen-api). Our disks use the numbers from 1000 on. So we never
 * race with xapi for a device, and never get the short queue that xapi leaves on its devices.
 *
 * A disk claims its number by a link in `<run>/nbd/`, which names the disk's socket.
 */
import { rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { hostPaths } from '../../src/host-paths.ts';
import { makeHostFolder } from '../../src/own-folder.ts';
import { linkTarget, listFolder } from '../../src/proc.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import type { NbdKernel } from './kernel.ts';

/** The devices that stay free for xapi. It asks for as many if it loads the module itself. */
export const devicesOfXapi = 24;
/** udev's rule (packaging/carried/11-gfs2-iscsi-sr.rules) knows our devices by this. */
const firstNumber = 1_000;
/** Devices that are made in advance, because the kernel needs some 10 ms for each, and a VM has few disks. */
const spareDevices = 4;
/** Milliseconds for udev to close a new device. */
const udevTimeout = 2_000;
/** New devices that one disk may try. */
const newDevices = 8;
/** The connections of the host are counted only beyond this number of our disks, because a migrating guest waits for that. */
const fewDisks = 100;

/**
 * Makes the devices for xapi, and spare ones for our next disks.
 *
 * The module may have been loaded with fewer devices, and disks of earlier versions may run on them.
 *
 * @returns the numbers of the spare ones.
 */
export function makeDevices(kernel: NbdKernel): readonly number[] {
  makeDevicesOfXapi(kernel);
  const numbers = freeNumbers(kernel);
  const spare = Array.from({ length: spareDevices }, () => numbers.next().value);
  for (const number of spare) if (!kernel.exists(number)) kernel.make(number);
  return spare;
}

/** Makes the devices for xapi, once after the module was loaded. */
export function makeDevicesOfXapi(kernel: NbdKernel): void {
  // Our first device is made last, so it shows that this work is complete.
  if (kernel.exists(firstNumber)) return;
  for (let number = 0, free = 0; free < devicesOfXapi && number < firstNumber; number++) {
    if (!kernel.exists(number)) kernel.make(number);
    if (kernel.clientOf(number) === undefined) free++;
  }
  kernel.make(firstNumber);
}

/**
 * Claims a free device for a disk, and connects it. Needs no lock, and reads nothing of other disks.
 *
 * @param socket of the disk.
 * @param onChosen receives a number before it is claimed, so that a record can name it.
 * @param connect as NbdKernel.connect.
 * @throws PluginError `NbdFailed`.
 */
export async function takeNumber(
  kernel: NbdKernel,
  socket: string,
  onChosen: (number: number) => void,
  connect: (number: number) => boolean,
): Promise<number> {
  makeHostFolder(hostPaths.run, 0o755);
  makeHostFolder(claimsFolder());
  const numbers = freeNumbers(kernel);
  for (let made = 0; made < newDevices;) {
    const number = numbers.next().value;
    if (number - firstNumber >= fewDisks) requireConnection(kernel);
    onChosen(number);
    if (!claim(number, socket)) continue;
    const isNew = !kernel.exists(number);
    if (isNew) made++;
    let isConnected = false;
    try {
      const end = performance.now() + (isNew ? udevTimeout : 0);
      for (isConnected = connect(number); !isConnected && performance.now() < end;) {
        await sleep(10);
        isConnected = connect(number);
      }
      if (isConnected) return number;
    } finally {
      if (!isConnected) releaseNumber(number, socket);
    }
  }
  throw new PluginError(
    'NbdFailed',
    `Another program opens each new NBD device before it is connected. Find it with "fuser -v /dev/nbd*", stop it, and repeat the call.`,
  );
}

/** @throws PluginError `NbdFailed` if another connection would leave too few for xapi. */
function requireConnection(kernel: NbdKernel): void {
  const most = kernel.mostConnections - devicesOfXapi;
  if (!Number.isFinite(most)) return;
  let connected = 0;
  for (const first of [0, firstNumber]) {
    for (let number = first; number < first + firstNumber && kernel.exists(number); number++)
      if (kernel.clientOf(number) !== undefined) connected++;
  }
  if (connected < most) return;
  throw new PluginError(
    'NbdFailed',
    `This host runs ${connected} disks by NBD, and its kernel can serve no more. Start the VM on another host, or stop other VMs.`,
  );
}

/** Whether a disk has claimed a number. Undefined for the low numbers, which earlier versions used without a claim. */
export function hasClaimed(number: number, socket: string): boolean | undefined {
  return number < firstNumber ? undefined : linkTarget(claimFile(number)) === socket;
}

/** Removes the claim of a disk, if it has one. */
export function releaseNumber(number: number, socket: string): void {
  if (hasClaimed(number, socket) === true) rmSync(claimFile(number), { force: true });
}

/** The claimed numbers, each with the socket that it was claimed for. */
export function listClaims(): readonly (readonly [number, string])[] {
  return listFolder(claimsFolder()).map((name) => [Number(name), linkTarget(claimFile(Number(name))) ?? '']);
}

function claim(number: number, socket: string): boolean {
  try {
    symlinkSync(socket, claimFile(number));
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST') return false;
    throw error;
  }
}

/** A device for flushes is connected without a claim. */
function* freeNumbers(kernel: NbdKernel): Generator<number, never> {
  const claimed = new Set(listFolder(claimsFolder()));
  for (let number = firstNumber; ; number++)
    if (!claimed.has(String(number)) && kernel.clientOf(number) === undefined) yield number;
}

function claimsFolder(): string {
  return join(hostPaths.run, 'nbd');
}

function claimFile(number: number): string {
  return join(claimsFolder(), String(number));
}
