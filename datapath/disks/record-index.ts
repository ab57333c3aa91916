/**
 * Hints that spare a call from reading the records or the processes of all other disks. They are empty files in
 * `<run>/datapath-index/`:
 *
 *   KEY.NAME      the disk's record is of an image with this file name; NAME is a hash
 *   KEY.released  the disk was deactivated, and its detach has not come yet
 *
 * A missing hint only costs time. Earlier versions wrote none.
 */
import { hash } from 'node:crypto';
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { hostPaths } from '../../src/host-paths.ts';
import { makeHostFolder } from '../../src/own-folder.ts';
import { listFolder } from '../../src/proc.ts';

const released = 'released';
/** The name of all block devices, because a device has many unrelated names. */
const device = 'device';

/** Notes the image of a disk. Call it before the disk's record is written. */
export function indexRecord(key: string, path: string): void {
  rmSync(fileOf(key, released), { force: true });
  note(key, nameOf(path));
}

/** Removes the hint for a record that was removed. */
export function unindexRecord(key: string, path: string): void {
  rmSync(fileOf(key, nameOf(path)), { force: true });
}

/** Selects the keys whose records may be of the image at a path, under any of its names. */
export function keysOfImage(keys: readonly string[], path: string): readonly string[] {
  const name = nameOf(path);
  const hints = new Set(listFolder(folder()));
  const indexed = new Set([...hints].flatMap((hint) => (hint.endsWith(released) ? [] : hint.split('.', 1))));
  return keys.filter(
    (key) =>
      name === device || !indexed.has(key) || hints.has(`${key}.${name}`) || hints.has(`${key}.${device}`),
  );
}

/** Notes that the server of a disk has stopped. */
export function noteReleased(key: string): void {
  note(key, released);
}

/** Whether the server of a disk without a record is known to have stopped. */
export function wasReleased(key: string): boolean {
  return existsSync(fileOf(key, released));
}

/** Removes the hint of {@link noteReleased}. */
export function forgetRelease(key: string): void {
  rmSync(fileOf(key, released), { force: true });
}

function note(key: string, what: string): void {
  try {
    makeHostFolder(folder());
    writeFileSync(fileOf(key, what), '', { mode: 0o600 });
  } catch {
    // A disk must stop even if /run is full.
  }
}

function nameOf(path: string): string {
  return path.startsWith('/dev/') ? device : hash('sha256', basename(path)).slice(0, 16);
}

function fileOf(key: string, what: string): string {
  return join(folder(), `${key}.${what}`);
}

function folder(): string {
  return join(hostPaths.run, 'datapath-index');
}
