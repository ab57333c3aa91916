/**
 * Counts our LUNs among the users of a target, as sm counts its SRs. sm has a file for each target, with a line for each
 * SR, and logs out of the whole target when it removes the last line. It counts and keeps each line that begins with a uuid.
 *
 * An interface of our own would not separate the sessions, because sm logs out over all interfaces.
 *
 * Source: sm 3.2.12, drivers/util.py (_decr_iscsiSR_refcount) and drivers/BaseISCSI.py (detach_and_delete).
 */
import { appendFileSync, existsSync, mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { removeFile, writeFileAtomically } from '../../src/atomic-file.ts';
import { hostPaths } from '../../src/host-paths.ts';
import { withRecords } from './locks.ts';

const prefix = '00000000-0000-0000-0000-000000000000 gfs2-iscsi-sr ';
const counted = /^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}/;

/** Whether sm may use a target, now or later. */
export function isSharedWithSm(iqn: string): boolean {
  return existsSync(hostPaths.sm) || isReferencedBySm(iqn);
}

/** Whether an SR of sm, or another LUN than `scsiId`, uses a target. */
export function isReferenced(iqn: string, scsiId: string): boolean {
  return targetsWith((line) => line !== lineOf(scsiId)).some(isNamed(iqn));
}

/** Whether an SR of sm uses a target. */
export function isReferencedBySm(iqn: string): boolean {
  return targetsWith((line) => !line.startsWith(prefix)).some(isNamed(iqn));
}

/** Whether a LUN is counted for any target. */
export function hasReferences(scsiId: string): boolean {
  return targetsWith((line) => line === lineOf(scsiId)).length > 0;
}

/**
 * Keeps sm from logging out of some targets while a LUN needs them. May be repeated.
 *
 * @param iqns in the spelling of the sessions, because sm compares exactly.
 */
export async function addReferences(iqns: readonly string[], scsiId: string): Promise<void> {
  await withRecords(async () => {
    mkdirSync(hostPaths.smReferences, { recursive: true });
    // sm cannot use a target whose name is no file name.
    for (const iqn of iqns.filter((name) => !name.includes('/'))) {
      const text = read(iqn);
      if (text.split('\n').includes(lineOf(scsiId))) continue;
      const separator = text === '' || text.endsWith('\n') ? '' : '\n';
      appendFileSync(fileOf(iqn), `${separator}${lineOf(scsiId)}\n`, { mode: 0o644 });
    }
  });
}

/** Stops counting a LUN for one target, or for all. The caller pauses sm, because sm does not lock the files. */
export async function dropReferences(scsiId: string, only?: string): Promise<void> {
  await withRecords(async () => {
    const iqns = targetsWith((line) => line === lineOf(scsiId));
    for (const iqn of only === undefined ? iqns : iqns.filter(isNamed(only))) {
      const others = linesOf(iqn).filter((line) => line !== lineOf(scsiId));
      if (others.length === 0) removeFile(fileOf(iqn));
      else writeFileAtomically(fileOf(iqn), `${others.join('\n')}\n`, 0o644);
    }
  });
}

function targetsWith(matches: (line: string) => boolean): readonly string[] {
  if (!existsSync(hostPaths.smReferences)) return [];
  return readdirSync(hostPaths.smReferences, { withFileTypes: true })
    .filter((entry) => entry.isFile() && !/\.\d+\.tmp$/.test(entry.name))
    .map(({ name }) => name)
    .filter((iqn) => linesOf(iqn).some(matches));
}

function linesOf(iqn: string): readonly string[] {
  return read(iqn)
    .split('\n')
    .filter((line) => counted.test(line));
}

function read(iqn: string): string {
  try {
    return readFileSync(fileOf(iqn), 'utf8');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return '';
    throw error;
  }
}

function isNamed(iqn: string): (other: string) => boolean {
  return (other) => other.toLowerCase() === iqn.toLowerCase();
}

function fileOf(iqn: string): string {
  return `${hostPaths.smReferences}/${iqn}`;
}

// The line is ASCII, because sm reads it in the encoding of its locale.
function lineOf(scsiId: string): string {
  return prefix + encodeURIComponent(scsiId);
}
