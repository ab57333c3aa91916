/**
 * Copies of running disks to other storage, made by the disks' processes. This host keeps a record of each
 * copy under `<run>/copies/`, also after the disk has stopped:
 *
 *   ID.json  a CopyRecord, from before the copy starts until a caller has it forgotten
 *   ID.told  exists after a mirror was reported as complete. xapi relies on the mirror from then on: it asks
 *            again later, but ignores the answer (mirror_to_remote in xapi_vm_migrate.ml of xen-api).
 */
import { randomBytes } from 'node:crypto';
import { existsSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { writeFileAtomically } from '../../src/atomic-file.ts';
import { hostPaths } from '../../src/host-paths.ts';
import { makeHostFolder } from '../../src/own-folder.ts';
import { listFolder } from '../../src/proc.ts';
import { PluginError } from '../../src/smapi/errors.ts';

/** Milliseconds for which ended copies are remembered at least, because xapi never has one forgotten. */
const retention = 24 * 3_600_000;

/** A `copy` ends when it equals the disk. A `mirror` also receives all later writes. */
export type CopyKind = 'copy' | 'mirror';

/** How a copy ended. */
export type CopyOutcome =
  { readonly state: 'complete' } | { readonly state: 'failed'; readonly failure: string };

/**
 * The state of a copy. A mirror is complete once it equals the disk, and stays complete while the disk is
 * written.
 */
export type CopyState = CopyOutcome | { readonly state: 'running'; readonly progress?: number };

/** A copy of a disk. */
export interface CopyRecord {
  /** The name of the copy for callers and for the disk's process: `KIND-KEY-NUMBER`, with the disk's key. */
  readonly id: string;
  /** The path of the disk's image when the copy started. */
  readonly path: string;
  /** The disk's process. */
  readonly pid: number;
  /** Absent while the copy is running. */
  readonly outcome?: CopyOutcome;
}

/** The record of a new copy. */
export function newCopy(kind: CopyKind, key: string, path: string, pid: number): CopyRecord {
  return { id: `${kind}-${key}-${randomBytes(4).toString('hex')}`, path, pid };
}

/** Reads the kind and the disk's key from the name of a copy. */
export function parseCopyId({ id }: Pick<CopyRecord, 'id'>): {
  readonly kind: CopyKind;
  readonly key: string;
} {
  const [kind, key = ''] = id.split('-');
  return { kind: kind === 'copy' ? 'copy' : 'mirror', key };
}

/** Writes the record of a copy, and forgets copies that ended long ago. */
export function writeCopy(copy: CopyRecord): void {
  makeHostFolder(folder());
  writeFileAtomically(fileOf(copy.id), JSON.stringify(copy));
  for (const { id, outcome } of listCopies()) {
    const { mtimeMs } = statSync(fileOf(id), { throwIfNoEntry: false }) ?? { mtimeMs: 0 };
    if (outcome !== undefined && Date.now() - mtimeMs > retention) forgetCopy(id);
  }
}

/** A copy by its name, as a caller gives it; undefined where there is none. */
export function findCopy(id: string): CopyRecord | undefined {
  return /^(copy|mirror)-[0-9a-f]{32}-[0-9a-f]{8}$/.test(id) ? read(id) : undefined;
}

/** Lists all copies that are remembered, or those of one disk. */
export function listCopies(key = ''): readonly CopyRecord[] {
  return listFolder(folder())
    .filter((name) => name.endsWith('.json') && name.includes(`-${key}`))
    .flatMap((name) => read(name.slice(0, -'.json'.length)) ?? []);
}

/** Forgets a copy. */
export function forgetCopy(id: string): void {
  for (const file of [fileOf(id), toldFile(id)]) rmSync(file, { force: true });
}

/** Records that a mirror is reported as complete, and that its user relies on it from now on. */
export function markReported({ id }: CopyRecord): void {
  writeFileSync(toldFile(id), '', { mode: 0o600 });
}

/** Whether a user relies on a copy. */
export function isReliedOn({ id }: CopyRecord): boolean {
  return existsSync(toldFile(id));
}

/** Whether a user relies on a running mirror of a disk. */
export function isMirrored(key: string): boolean {
  return listCopies(key).some((copy) => copy.outcome === undefined && isReliedOn(copy));
}

/**
 * Fails if a user relies on a mirror that may lack writes of the released disk.
 *
 * @throws PluginError `MirrorFailed`, only once for each mirror.
 */
export function requireCompleteMirrors({ key, path }: { readonly key: string; readonly path: string }): void {
  const lost = listCopies(key).find((copy) => isReliedOn(copy) && copy.outcome?.state !== 'complete');
  if (lost === undefined) return;
  giveUpMirrors(key);
  const why = lost.outcome?.state === 'failed' ? lost.outcome.failure : 'the process of the disk has ended';
  throw new PluginError(
    'MirrorFailed',
    `The mirror of the disk of the image ${path} may lack the latest writes (${why}). Use the disk itself, which has been released, not the mirror.`,
  );
}

/** Records that no user relies on a mirror any more. */
export function giveUpMirror({ id }: CopyRecord): void {
  rmSync(toldFile(id), { force: true });
}

/** Records that no user relies on any mirror of a disk. */
export function giveUpMirrors(key: string): void {
  for (const copy of listCopies(key)) giveUpMirror(copy);
}

function read(id: string): CopyRecord | undefined {
  try {
    return JSON.parse(readFileSync(fileOf(id), 'utf8')) as CopyRecord;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw error;
  }
}

function folder(): string {
  return join(hostPaths.run, 'copies');
}

function fileOf(id: string): string {
  return join(folder(), `${id}.json`);
}

function toldFile(id: string): string {
  return join(folder(), `${id}.told`);
}
