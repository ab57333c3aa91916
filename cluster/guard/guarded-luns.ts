/**
 * The LUNs on which this host is registered, each with its key. They are kept until the next boot, so that a restarted monitor knows
 * them, also while the cluster is stopped.
 */
import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { writeFileAtomically } from '../../src/atomic-file.ts';
import { hostPaths } from '../../src/host-paths.ts';
import { makeHostFolder } from '../../src/own-folder.ts';
import { noteTime, readTime } from '../../src/time-note.ts';
import type { Key } from '../reservations/index.ts';

const folder = (): string => `${hostPaths.run}/guarded`;
const replacements = (): string => `${hostPaths.run}/replaced`;
const unsafeLuns = (): string => `${hostPaths.run}/unsafe`;

/** The keys by the LUNs' SCSI ids. */
export function readGuardedLuns(): ReadonlyMap<string, Key> {
  try {
    const names = readdirSync(folder()).filter((name) => !name.endsWith('.tmp'));
    return new Map(names.map((scsiId) => [scsiId, readFileSync(`${folder()}/${scsiId}`, 'utf8').trim()]));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return new Map();
    throw error;
  }
}

function noteGuardedLun(scsiId: string, key: Key): void {
  makeHostFolder(folder());
  writeFileAtomically(`${folder()}/${scsiId}`, `${key}\n`);
}

function forgetGuardedLun(scsiId: string): void {
  // These come first, because a stale note would reset the host after its next attach.
  rmSync(`${replacements()}/${scsiId}`, { force: true });
  noteUnsafe(scsiId, undefined);
  rmSync(`${folder()}/${scsiId}`, { force: true });
}

function noteReplacement(scsiId: string, sentence: string): void {
  makeHostFolder(replacements());
  writeFileAtomically(`${replacements()}/${scsiId}`, `${sentence}\n`);
}

function noteUnsafe(scsiId: string, since: number | undefined): void {
  noteTime(`${unsafeLuns()}/${scsiId}`, since);
}

function readNote(path: string): string | undefined {
  try {
    return readFileSync(path, 'utf8').trim();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw error;
  }
}

/** These functions as an object, for monitors in tests. */
export interface GuardedLuns {
  read(): ReadonlyMap<string, Key>;
  note(scsiId: string, key: Key): void;
  forget(scsiId: string): void;
  /** Notes that a path has led to another LUN. A later monitor may find the mapping repaired, and must not resume the writes. */
  noteReplacement(scsiId: string, sentence: string): void;
  readReplacement(scsiId: string): string | undefined;
  /** Notes since when this host has neither the LUN nor a majority, by `performance.now()`. Undefined removes the note. */
  noteUnsafe(scsiId: string, since: number | undefined): void;
  readUnsafe(scsiId: string): number | undefined;
}

export const guardedLuns: GuardedLuns = {
  read: readGuardedLuns,
  note: noteGuardedLun,
  forget: forgetGuardedLun,
  noteReplacement,
  readReplacement: (scsiId) => readNote(`${replacements()}/${scsiId}`),
  noteUnsafe,
  readUnsafe: (scsiId) => readTime(`${unsafeLuns()}/${scsiId}`),
};
