/**
 * The free space of thin arrays for the LUNs of this host's filesystems. `<run>/array-space/` has one file
 * for each filesystem. The host's monitor writes the files (`cluster/array-space`). Other programs only read
 * them, and query no array.
 */
import { join } from 'node:path';
import { removeFile, writeFileAtomically } from './atomic-file.ts';
import { hostPaths } from './host-paths.ts';
import { mountOf } from './mounts.ts';
import { makeHostFolder } from './own-folder.ts';
import { listFolder, readText } from './proc.ts';

export interface ArraySpace {
  /** The LUN as the array's administrators know it, such as `naa.60014051234567890123456789abcdef (EXAMPLE THIN ARRAY)`. */
  readonly lun: string;
  /** Bytes that the array can still give to the LUN. Undefined if it does not report them. */
  readonly free?: number | undefined;
  /** Whether the array has warned within the last day that its space runs out. */
  readonly isLow: boolean;
  /** Set while the array refuses writes for want of space. This host then suspends all its writes to the LUN. */
  readonly refusal?: Refusal | undefined;
}

export interface Refusal {
  /** The fewest bytes that the array has reported since. Undefined if it does not report them. */
  readonly lowest?: number | undefined;
}

const folder = (): string => join(hostPaths.run, 'array-space');

/** @param device the number of the filesystem's device, such as `253:3`. */
export function readArraySpace(device: string): ArraySpace | undefined {
  const text = readText(join(folder(), device));
  return text === undefined ? undefined : (JSON.parse(text) as ArraySpace);
}

/** Reads the array's space for the filesystem of a folder. */
export function arraySpaceOf(path: string): ArraySpace | undefined {
  // Most hosts have no thin array, so they do not need the list of mounts.
  const known = listFolder(folder());
  const device = known.length === 0 ? undefined : mountOf(path)?.device;
  return device !== undefined && known.includes(device) ? readArraySpace(device) : undefined;
}

export function noteArraySpace(device: string, space: ArraySpace): void {
  makeHostFolder(folder());
  writeFileAtomically(join(folder(), device), `${JSON.stringify(space)}\n`);
}

export function forgetArraySpace(device: string): void {
  removeFile(join(folder(), device));
}

/** The devices of all filesystems that have a file. */
export function listArraySpaces(): readonly string[] {
  return listFolder(folder()).filter((name) => /^\d+:\d+$/.test(name));
}
