/**
 * Changes the size and the connection of NBD devices without an error for their users (NBD_CMD_RECONFIGURE of
 * linux/nbd-netlink.h; drivers/block/nbd.c).
 */
import { fstatSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { hasCommand } from '../../src/commands/find-command.ts';
import { u64 } from '../../src/netlink/generic.ts';
import { programName } from '../../src/proc.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { countClients, type NbdDevice, nbdPath } from './device.ts';
import type { DeviceChange } from './device-change.ts';
import { attributes, isBefore, reconfigure, socketAttribute } from './kernel.ts';
import { openExport } from './open-export.ts';

/** Seconds that requests wait for a new connection. Longer than any failure of the storage. */
const suspendLimit = 86_400;
/**
 * The kernel's request timeout in milliseconds. After a lost connection, the kernel sends running requests
 * again only when they reach it. 30 s is the kernel's default.
 */
const defaultRequestTimeout = 30_000;
const shortRequestTimeout = 1_000;
/** Milliseconds for the kernel to notice a lost connection. */
const noticeLimit = 20_000;
const noticePause = 50;

/** Milliseconds for running requests to complete. The others are sent again only after `shortRequestTimeout`. */
const drainTime = 200;

/** Changes an NBD device that its users open directly. */
export function reconfiguration(device: NbdDevice): DeviceChange {
  return {
    require: (path) => requireNetlink(device, path),
    async suspend() {
      setRequestTimeout(device, shortRequestTimeout);
      reconfigure(device.number, [u64(attributes.deadTimeout, suspendLimit)]);
      await sleep(drainTime);
    },
    async reconnect(name) {
      if (countClients(device.socket) === 0) await reconnect(device, name);
    },
    async resume() {
      reconfigure(device.number, [u64(attributes.deadTimeout, 0)]);
      setRequestTimeout(device, defaultRequestTimeout);
    },
  };
}

/**
 * Whether the kernel can change the size and the connection of NBD devices (nbd_genl_reconfigure in
 * drivers/block/nbd.c).
 */
export function canReconfigure(): boolean {
  return !isBefore(5, 3);
}

function requireNetlink(device: NbdDevice, path: string): void {
  // Check this first, because only ss shows if the device is connected again.
  if (!hasCommand('ss')) {
    throw new PluginError(
      'ToolMissing',
      `ss is not installed on this host, and the running disk of the image ${path} cannot grow without it; install iproute2.`,
    );
  }
  const client = Number(device.client);
  // A running nbd-client means that the device was not connected by netlink.
  const isServed = client > 0 && programName(client) === 'nbd-client';
  if (!isServed && canReconfigure()) return;
  throw new PluginError(
    'VolumeInUse',
    `The disk of the image ${path} is in use as ${nbdPath(device)}, which cannot change its size while it is used. Shut down the VM, or unplug the disk, and repeat the call.`,
  );
}

async function reconnect(device: NbdDevice, name: string): Promise<void> {
  for (const end = performance.now() + noticeLimit; ; await sleep(noticePause)) {
    // The kernel accepts a new connection silently, but uses it only after it has noticed the loss of the old
    // one.
    const inode = offerConnection(device, name);
    if (await isConnectionOf(device.socket, inode)) return;
    if (performance.now() >= end) {
      throw new PluginError(
        'NbdFailed',
        `The kernel does not connect ${nbdPath(device)} again. See its log.`,
      );
    }
  }
}

function offerConnection(device: NbdDevice, name: string): number {
  using opened = openExport(device.socket, name);
  reconfigure(device.number, [u64(attributes.size, opened.size), socketAttribute(opened.fd)]);
  return fstatSync(opened.fd).ino;
}

/**
 * Whether a server is connected to the socket that was given to the kernel. Compares inodes, as ss(8) shows
 * them.
 */
async function isConnectionOf(server: string, inode: number): Promise<boolean> {
  const { run } = await import('../../src/commands/run.ts');
  const { stdout } = await run('ss', ['--unix']);
  return stdout.split('\n').some((line) => {
    const fields = line.trim().split(/\s+/);
    return fields.includes(server) && fields.at(-1) === String(inode);
  });
}

function setRequestTimeout(device: NbdDevice, milliseconds: number): void {
  writeFileSync(requestTimeoutFile(device), `${milliseconds}\n`);
}

function requestTimeoutFile({ number }: NbdDevice): string {
  return `/sys/block/nbd${number}/queue/io_timeout`;
}
