/**
 * Protects the headroom of running disks. Disks are paused if an SR has less free space than this, so copies must not
 * use it. They also leave the space that paused disks need to resume.
 */

import { freeSpaceReader, pauseThresholds, untilNextCheck } from '../../datapath/running/index.ts';
import { formatSize } from '../../src/size.ts';
import { NumberedError } from '../../src/smapi/errors.ts';
import { rest } from '../../src/wait.ts';
import type { CatalogReader } from '../catalog/locked.ts';
import { countReserved } from './reservations.ts';

export { reserveSpace } from './reservations.ts';

/** Free space for copies of disks. */
export interface CopySpace {
  /** Bytes that are free for new copies. */
  readonly free: number;
  /** Bytes that running copies and merges on any host still need. */
  readonly reserved: number;
}

/** Determines the free space of an SR for copies. */
export async function findCopySpace(database: CatalogReader, folder: string): Promise<CopySpace> {
  const reserved = countReserved(database, folder);
  const space = await freeSpaceReader(folder)();
  const free = space === undefined ? 0 : space.free - pauseThresholds(space.total).high - reserved;
  return { free: Math.max(0, free), reserved };
}

/**
 * Checks that the SR has space for copies, in addition to running ones.
 *
 * @param what the beginning of the message, such as `The copy takes`.
 * @throws NumberedError `NoSpace`.
 */
export async function requireCopySpace(
  database: CatalogReader,
  folder: string,
  bytes: number,
  what: string,
): Promise<void> {
  const space = await findCopySpace(database, folder);
  if (bytes > space.free) throw tooLittleSpace(describeShortage(what, bytes, space));
}

/** Describes the lack of space for copies, as a sentence without its full stop. */
export function describeShortage(what: string, bytes: number, { free, reserved }: CopySpace): string {
  const others = reserved === 0 ? '' : `, and beside the ${toText(reserved)} that other copies need`;
  return `${what} up to ${toText(bytes)}, and the SR has ${toText(free)} of free space above the headroom of running disks${others}`;
}

function toText(bytes: number): string {
  return formatSize(BigInt(Math.ceil(bytes)));
}

/**
 * Runs a copy, and stops it if the SR loses its headroom, because running disks may write meanwhile.
 *
 * @param copy copies until its signal aborts.
 * @throws NumberedError `NoSpace` before disks are paused; errors of `copy`.
 */
export async function keepHeadroom<T>(
  folder: string,
  signal: AbortSignal,
  copy: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const ended = new AbortController();
  const full = new AbortController();
  const watching = watchHeadroom(folder, ended.signal, full);
  try {
    return await copy(AbortSignal.any([signal, full.signal]));
  } finally {
    ended.abort();
    await watching;
  }
}

async function watchHeadroom(folder: string, ended: AbortSignal, full: AbortController): Promise<void> {
  const look = freeSpaceReader(folder);
  while (!ended.aborted) {
    const space = await look();
    if (space !== undefined) {
      const { low, high } = pauseThresholds(space.total);
      if (space.free < (low + high) / 2) {
        full.abort(tooLittleSpace('The copy was stopped, because the SR got full meanwhile'));
        return;
      }
    }
    const wait = space === undefined ? 1_000 : untilNextCheck(space);
    await rest(wait, ended);
  }
}

function tooLittleSpace(what: string): NumberedError {
  return new NumberedError(44, 'NoSpace', `${what}. Enlarge the SR, or destroy volumes there.`);
}
