/**
 * Device-mapper devices on top of NBD devices. Such a map can move to another NBD device while it is in use
 * (dmsetup(8)).
 *
 * They are needed because an NBD device of Linux before 5.3 keeps the size that it was connected with
 * (drivers/block/nbd.c).
 */
import { hasCommand } from '../../src/commands/find-command.ts';
import { privateUuid } from '../../src/private-map.ts';
import { listFolder, readText } from '../../src/proc.ts';
import { type NbdDevice, nbdPath } from './device.ts';

/**
 * Milliseconds for one run of dmsetup, which waits for earlier requests and for udev. It must be shorter than
 * the limit for calls on a running disk.
 */
const timeout = 20_000;

/** Whether this host can make maps. */
export function hasMaps(): boolean {
  return hasCommand('dmsetup');
}

/**
 * The kernel's name of a map, such as `dm-3`; undefined if the map does not exist.
 *
 * @param known the name that the map got when it was made. Without it, all devices are searched.
 */
export function mapDevice(name: string, known?: string): string | undefined {
  return findNamed(name, known === undefined ? listFolder('/sys/block') : [known]);
}

/** The kernel's name of a map that was just made on a device. */
export function mapAbove(name: string, { number }: NbdDevice): string | undefined {
  return findNamed(name, listFolder(`/sys/block/nbd${number}/holders`));
}

function findNamed(name: string, devices: readonly string[]): string | undefined {
  return devices.find((device) => readText(`/sys/block/${device}/dm/name`) === name);
}

/** The devices below a map, such as `nbd3`, including one that was only loaded. */
export function devicesBelow(name: string, known?: string): readonly string[] {
  const device = mapDevice(name, known);
  return device === undefined ? [] : listFolder(`/sys/block/${device}/slaves`);
}

/**
 * Makes a map that covers the disk of a device.
 *
 * @throws CommandError with the words of dmsetup, as all functions below.
 */
export async function createMap(name: string, device: NbdDevice, readOnly: boolean): Promise<void> {
  await dmsetup(
    'create',
    name,
    ...(readOnly ? ['--readonly'] : []),
    '--uuid',
    privateUuid(name),
    '--table',
    table(device),
  );
}

/** Suspends new requests to a map, and waits for the running ones. */
export async function suspendMap(name: string): Promise<void> {
  // Without --nolockfs, a filesystem that this host has mounted from the disk would be flushed first, and
  // would need the disk for that.
  await dmsetup('suspend', '--nolockfs', name);
}

/** Loads another device into a map. The map uses that device, and its size, from the next resume on. */
export async function loadMap(name: string, device: NbdDevice): Promise<void> {
  await dmsetup('load', name, '--table', table(device));
}

/** Discards a loaded device before it is used. */
export async function clearMap(name: string): Promise<void> {
  await dmsetup('clear', name);
}

/** Resumes requests to a map. */
export async function resumeMap(name: string): Promise<void> {
  await dmsetup('resume', name);
}

/** The number of the NBD device that a map sends its requests to; undefined if there is none. */
export async function numberBelow(name: string): Promise<number | undefined> {
  const device = /linear ([0-9]+:[0-9]+)/.exec(await dmsetup('table', name))?.[1];
  const event = readText(`/sys/dev/block/${device}/uevent`) ?? '';
  const number = /^DEVNAME=nbd([0-9]+)$/m.exec(event)?.[1];
  return number === undefined ? undefined : Number(number);
}

/** Removes a map, even if it is in use. All further requests then fail, and the map disappears with its last user. */
export async function removeMap(name: string): Promise<void> {
  await dmsetup('remove', '--force', '--deferred', name);
}

/** Removes a map unless it is in use. The kernel counts its users, so no process is searched. */
export async function removeUnusedMap(name: string): Promise<boolean> {
  const { CommandError } = await import('../../src/commands/run.ts');
  try {
    await dmsetup('remove', name);
    return true;
  } catch (error) {
    if (error instanceof CommandError && /resource busy|in use/i.test(error.stderr)) return false;
    throw error;
  }
}

function table(device: NbdDevice): string {
  return `0 ${device.size / 512} linear ${nbdPath(device)} 0`;
}

async function dmsetup(command: string, ...args: readonly string[]): Promise<string> {
  const { run } = await import('../../src/commands/run.ts');
  return (await run('dmsetup', [command, ...args], { timeout })).stdout;
}
