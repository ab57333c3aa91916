/**
 * The device-mapper device in front of a disk. Users open this map, so the NBD or loop device below it can change while the disk runs
 * (dmsetup(8)).
 */
import { randomBytes } from 'node:crypto';
import { closeSync, existsSync, openSync } from 'node:fs';
import { release } from 'node:os';
import { hasCommand } from '../../src/commands/find-command.ts';
import { privateUuid } from '../../src/private-map.ts';
import { listFolder, readText } from '../../src/proc.ts';

/** A device below a map. */
export interface LowerDevice {
  /** The kernel's name, such as `nbd3`. */
  readonly name: string;
  /** Bytes of the disk. */
  readonly size: number;
  /** Gets each flush, too. */
  readonly flushes?: FlushDevice | undefined;
}

/** An open device that takes only flushes. */
export interface FlushDevice {
  readonly name: string;
  readonly descriptor: number;
}

/** udev's rule (packaging/carried/11-gfs2-iscsi-sr.rules) knows our maps by this. */
const prefix = 'gfs2-sr-';

/**
 * Milliseconds for one run of dmsetup, which waits for earlier requests and for udev. It must be shorter than
 * the limit for calls on a running disk.
 */
const timeout = 20_000;

/** Whether this host can make maps. Loads the kernel's module if necessary. */
export async function hasMaps(): Promise<boolean> {
  return hasCommand('dmsetup') && (await loadModule('dm_mod', hasControl));
}

/** Whether maps can send their flushes to a second device. Loads the kernel's module if necessary. */
export async function canCopyFlushes(): Promise<boolean> {
  return await loadModule('dm_delay', () => existsSync('/sys/module/dm_delay'));
}

async function loadModule(name: string, isLoaded: () => boolean): Promise<boolean> {
  if (isLoaded()) return true;
  if (!existsSync(`/lib/modules/${release()}`)) return false;
  const { run } = await import('../../src/commands/run.ts');
  await run('modprobe', [name], { expect: [0, 1] });
  return isLoaded();
}

function hasControl(): boolean {
  try {
    closeSync(openSync('/dev/mapper/control', 'r+'));
    return true;
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException;
    if (['ENOENT', 'ENODEV', 'ENXIO', 'EPERM'].includes(code)) return false;
    throw error;
  }
}

/** The name is random, because a map that lost its disk may still exist. */
export function newMapName(): string {
  return `${prefix}${randomBytes(8).toString('hex')}`;
}

/**
 * The kernel's name of a map, such as `dm-3`; undefined if the map does not exist.
 *
 * @param known the name that the map got when it was made. Without it, all devices are searched.
 */
export function mapDevice(name: string, known?: string): string | undefined {
  return (known === undefined ? listFolder('/sys/block') : [known]).find((node) => nameOf(node) === name);
}

/** One of our maps. */
export interface FoundMap {
  readonly name: string;
  /** The kernel's name, such as `dm-3`. */
  readonly node: string;
}

/** Finds the map in front of a device such as `loop3`. */
export function mapAbove(device: string): FoundMap | undefined {
  return listFolder(`/sys/block/${device}/holders`)
    .map((node) => ({ node, name: nameOf(node) ?? '' }))
    .find(({ name }) => name.startsWith(prefix));
}

function nameOf(node: string): string | undefined {
  return readText(`/sys/block/${node}/dm/name`);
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
export async function createMap(name: string, device: LowerDevice, readOnly: boolean): Promise<void> {
  await setTable(device, 'create', name, ...(readOnly ? ['--readonly'] : []), '--uuid', privateUuid(name));
}

/** Suspends new requests to a map, and waits for the running ones. */
export async function suspendMap(name: string): Promise<void> {
  // Without --nolockfs, a filesystem that this host has mounted from the disk would be flushed first, and
  // would need the disk for that.
  await dmsetup('suspend', '--nolockfs', name);
}

/** Loads another device into a map. The map uses that device, and its size, from the next resume on. */
export async function loadMap(name: string, device: LowerDevice): Promise<void> {
  await setTable(device, 'load', name);
}

/** Discards a loaded device before it is used. */
export async function clearMap(name: string): Promise<void> {
  await dmsetup('clear', name);
}

/** Resumes requests to a map. */
export async function resumeMap(name: string): Promise<void> {
  // With a loaded device, this also suspends a map that runs.
  await dmsetup('resume', '--nolockfs', name);
}

/** The device that a map sends its requests to, such as `nbd3`; undefined if there is none. */
export async function deviceBelow(name: string): Promise<string | undefined> {
  const device = /linear ([0-9]+:[0-9]+)/.exec(await dmsetup('table', name))?.[1];
  return /^DEVNAME=(.+)$/m.exec(readText(`/sys/dev/block/${device}/uevent`) ?? '')?.[1];
}

/** Removes a map when its last user closes it. Their requests succeed until then. */
export async function removeMapWhenClosed(name: string): Promise<void> {
  await dmsetup('remove', '--deferred', name);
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

/**
 * Each line of a table gets every flush. Only the target `delay` has a device for flushes alone, so it serves the disk's last block, without
 * any delay (Documentation/device-mapper/delay.txt of Linux).
 */
async function setTable(
  { name, size, flushes }: LowerDevice,
  command: string,
  ...args: readonly string[]
): Promise<void> {
  const sectors = size / 512;
  const last = Math.floor((sectors - 1) / 8) * 8;
  if (flushes === undefined || last <= 0) {
    await dmsetup(command, ...args, '--table', `0 ${sectors} linear /dev/${name} 0`);
    return;
  }
  const data = `/dev/${name} ${last} 0`;
  // --table takes only one line.
  const input = `0 ${last} linear /dev/${name} 0\n${last} ${sectors - last} delay ${data} ${data} /dev/${flushes.name} 0 0\n`;
  const { run } = await import('../../src/commands/run.ts');
  await run('dmsetup', [command, ...args], { timeout, input, inherit: [flushes.descriptor] });
}

async function dmsetup(command: string, ...args: readonly string[]): Promise<string> {
  const { run } = await import('../../src/commands/run.ts');
  return (await run('dmsetup', [command, ...args], { timeout })).stdout;
}
