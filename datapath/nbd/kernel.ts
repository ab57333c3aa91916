/** The kernel's NBD client: its commands (linux/nbd-netlink.h; drivers/block/nbd.c) and its files in /sys. */
import { existsSync } from 'node:fs';
import { constants, release } from 'node:os';
import { isBefore } from '../../src/kernel-version.ts';
import { type Attribute, NetlinkRefusal, nested, u32, u64, withFamily } from '../../src/netlink/generic.ts';
import { readText } from '../../src/proc.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import type { OpenExport } from './open-export.ts';

const { EBUSY, EINVAL } = constants.errno;

/** NBD_CMD_*. */
const commands = { connect: 1, disconnect: 2, reconfigure: 3 } as const;
/** NBD_ATTR_*. */
const attributes = {
  index: 1,
  size: 2,
  blockSize: 3,
  timeout: 4,
  serverFlags: 5,
  clientFlags: 6,
  sockets: 7,
} as const;
/** NBD_SOCK_ITEM and NBD_SOCK_FD. */
const [socketItem, socketFd] = [1, 1];
/** NBD_FLAG_READ_ONLY, a flag of the server. */
const readOnlyFlag = 0x2;
/** NBD_CFLAG_DISCONNECT_ON_CLOSE. */
const disconnectOnCloseFlag = 0x2;

/** The devices of the kernel, by their numbers. */
export interface NbdKernel {
  /** Further connections would succeed, but get no answers. */
  readonly mostConnections: number;
  exists(number: number): boolean;
  /** The process that connected a device. Undefined while the device is not connected. */
  clientOf(number: number): string | undefined;
  /** Makes a device that is not connected. */
  make(number: number): void;
  /**
   * Connects a device, and makes it if necessary.
   *
   * @returns false if the device is connected already, or if any process has it open.
   */
  connect(number: number, opened: OpenExport, readOnly: boolean): boolean;
}

/** The kernel of this host. Its commands throw PluginError `NbdFailed`. */
export const nbdKernel: NbdKernel = {
  // Each connection occupies a worker of one shared queue (recv_workqueue in nbd.c).
  mostConnections: isBefore(5, 4) ? 256 : Number.POSITIVE_INFINITY,
  exists: (number) => existsSync(`/sys/block/nbd${number}`),
  clientOf: (number) => readText(`/sys/block/nbd${number}/pid`),
  make(number) {
    // The kernel has no command for this. It makes the device first, and then refuses the empty list of sockets.
    const nothing = [u64(attributes.size, 0), nested(attributes.sockets, [])];
    execute(commands.connect, number, nothing, [EINVAL, EBUSY]);
  },
  connect(number, { fd, size, flags }, readOnly) {
    const connection = [
      u64(attributes.size, deviceSize(size)),
      u64(attributes.blockSize, 512),
      u64(attributes.serverFlags, flags | (readOnly ? readOnlyFlag : 0)),
      ...requestTimeout(),
      socketAttribute(fd),
    ];
    return execute(commands.connect, number, connection, [EBUSY]);
  },
};

/**
 * The bytes of the device for a disk. Linux before 5.3 rounds a size down to 1024 bytes before it reads the block size
 * (nbd_genl_connect). So the device gets one more sector there, and a map must hide that.
 */
export function deviceSize(diskSize: number, kernel = release()): number {
  return isBefore(5, 3, kernel) ? Math.ceil(diskSize / 1024) * 1024 : diskSize;
}

/** The bytes of a device. */
export function sizeOf(number: number): number {
  return Number(readText(`/sys/block/nbd${number}/size`) ?? 0) * 512;
}

/** Ends the connection of a device. The device becomes free when its last user closes it. */
export function disconnect(number: number): void {
  execute(commands.disconnect, number, []);
}

/**
 * Sets whether the kernel disconnects a device when its last user closes it.
 *
 * @returns false if the device is not connected, or was connected without netlink.
 */
export function setDisconnectOnClose(number: number, isOn: boolean): boolean {
  const flags = u64(attributes.clientFlags, isOn ? disconnectOnCloseFlag : 0);
  return execute(commands.reconfigure, number, [flags], [EINVAL]);
}

/** The attribute that passes a connection to the kernel. */
function socketAttribute(fd: number): Attribute {
  return nested(attributes.sockets, [nested(socketItem, [u32(socketFd, fd)])]);
}

/**
 * A disk can be paused for a long time. Linux 4.9 to 5.3 give up requests after 30 s if no limit is set
 * (nbd_xmit_timeout).
 */
function requestTimeout(): readonly Attribute[] {
  const isShort = !isBefore(4, 9) && isBefore(5, 4);
  // The kernel counts the time in 32 bits, with up to 1000 ticks per second.
  return isShort ? [u64(attributes.timeout, 1_000_000)] : [];
}

/** Returns false if the kernel refuses the command with an expected errno. */
function execute(
  command: number,
  number: number,
  more: readonly Attribute[],
  expected: readonly number[] = [],
): boolean {
  try {
    withFamily('nbd', (nbd) => nbd.execute(command, [u32(attributes.index, number), ...more]));
    return true;
  } catch (error) {
    if (!(error instanceof NetlinkRefusal)) throw error;
    if (expected.includes(error.errno)) return false;
    throw new PluginError(
      'NbdFailed',
      `/dev/nbd${number} cannot be changed: ${error.message}. See the kernel's log.`,
      { cause: error },
    );
  }
}
