/**
 * The record of an image that is active on this host, under `<run>/datapath/<key>/`:
 *
 *   lock        held with flock(2) by the call that works on the image
 *   state.json  an ActivationRecord, from just before a server starts until it has stopped
 *
 * The record only states an intention. The kernel knows if the image is active: by a bound device, a process
 * or a held lock. A record that disagrees with the kernel is dropped.
 */

import { hash } from 'node:crypto';
import {
  closeSync,
  existsSync,
  fstatSync,
  openSync,
  readFileSync,
  renameSync,
  rmdirSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { waitsFor } from '../../src/call/deadline.ts';
import { hostPaths } from '../../src/host-paths.ts';
import { lock, tryLock } from '../../src/locks/flock.ts';
import { makeHostFolder } from '../../src/own-folder.ts';
import { listFolder } from '../../src/proc.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { tryRead } from '../../src/try-read.ts';
import type { FileUri } from './file-uri.ts';
import { indexRecord, unindexRecord } from './record-index.ts';

/** Milliseconds that a call waits for another call on the same image. */
const busyTimeout = 30_000;

/** How a disk is active. */
export type ActivationMode = 'read-write' | 'read-only';

/**
 * The request that activated a disk. Each datapath adds its server, or the one that it was about to start.
 */
export interface ActivationRecord {
  readonly path: string;
  /** The disk's uuid, where its URI had one. */
  readonly disk?: string;
  readonly mode: ActivationMode;
  readonly sharable: boolean;
  /** The domains that use the image. Empty until its server has started. */
  readonly domains: readonly string[];
  /** When the last domain was added, in seconds after the host's start. */
  readonly takenAt?: number | undefined;
  /** True after the last domain has released the disk, until the disk's server has stopped. */
  readonly isLeft?: boolean;
}

/** Recognises the records of one datapath. */
export type RecordGuard<R extends ActivationRecord> = (value: ActivationRecord) => value is R;

/** The record of one image, for the call that holds its lock. */
export interface ActivationState<R extends ActivationRecord> {
  read(): R | undefined;
  write(record: R): void;
  /** Replaces the record by one of another datapath. This state has no record afterwards. */
  handOver(record: ActivationRecord): void;
  remove(): void;
}

/** Another datapath runs the disk. The caller may look for it, and repeat its work there. */
export class SchemeChanged extends PluginError {
  constructor(path: string) {
    super('VolumeInUse', `The disk of the image ${path} has just got another image. Repeat the call.`);
  }
}

/**
 * A short name for a disk on this host, of 32 hexadecimal digits. If the URI has a uuid, the name stays the
 * same when the disk's image becomes another file or gets another format.
 */
export function diskKey(scheme: string, { path, disk }: FileUri): string {
  // The folder is part of the hash, because a second installation, such as a test's, needs its own names.
  return hash('sha256', [hostPaths.run, ...(disk === undefined ? [scheme, path] : [disk])].join('\0')).slice(
    0,
    32,
  );
}

/**
 * Runs an action on an image. No other call on this host works on the image meanwhile.
 *
 * @param timeout milliseconds to wait for another call on the image; 30 s by default.
 * @throws PluginError `LockTimeout` after that; SchemeChanged.
 */
export async function withActivationState<T, R extends ActivationRecord>(
  key: string,
  path: string,
  isOurs: RecordGuard<R>,
  work: (state: ActivationState<R>) => Promise<T>,
  timeout = busyTimeout,
): Promise<T> {
  waitsFor(`the storage of the image ${path}`);
  const folder = join(recordsFolder(), key);
  using held = new DisposableStack();
  held.adopt(await lockFolder(folder, path, timeout), closeSync);
  const file = join(folder, 'state.json');
  let indexed: string | undefined;
  const write = (record: ActivationRecord): void =>
    withStateError(() => {
      if (record.path !== indexed) indexRecord(key, record.path);
      indexed = record.path;
      // The name can be fixed, because only the holder of the lock writes. It replaces the file of a call
      // that died.
      writeFileSync(`${file}.new`, JSON.stringify(record), { mode: 0o600 });
      renameSync(`${file}.new`, file);
    });
  // Only a URI with a uuid has the same key in several datapaths.
  const isOfOther = (): boolean => {
    const record = readRecord(file, isRecord);
    return record?.disk !== undefined && !isOurs(record);
  };
  const state: ActivationState<R> = {
    read: () => readRecord(file, isOurs),
    write,
    handOver(record) {
      const before = state.read()?.path;
      write(record);
      if (before !== undefined) unindexRecord(key, before);
    },
    remove() {
      const recorded = state.read()?.path;
      rmSync(file, { force: true });
      if (recorded !== undefined) unindexRecord(key, recorded);
      indexed = undefined;
    },
  };
  try {
    if (isOfOther()) throw new SchemeChanged(path);
    return await work(state);
  } finally {
    if (state.read() === undefined && !isOfOther()) removeFolder(folder);
  }
}

/** Whether an image has a record. Does not wait for other calls. */
export function isRecorded(key: string): boolean {
  return existsSync(join(recordsFolder(), key, 'state.json'));
}

/** The record of one disk. Does not wait for other calls. */
export function findRecord<R extends ActivationRecord>(key: string, isOurs: RecordGuard<R>): R | undefined {
  return readRecord(join(recordsFolder(), key, 'state.json'), isOurs);
}

/**
 * Lists the records of all disks of a datapath, with their keys. Does not wait for other calls.
 *
 * @param select chooses the keys whose records are read.
 */
export function listRecords<R extends ActivationRecord>(
  isOurs: RecordGuard<R>,
  select: (keys: readonly string[]) => readonly string[] = (keys) => keys,
): readonly { readonly key: string; readonly record: R }[] {
  // The folder does not exist before the first activation after the host's start.
  return select(listFolder(recordsFolder())).flatMap((key) => {
    const record = findRecord(key, isOurs);
    return record === undefined ? [] : [{ key, record }];
  });
}

/** Whether a call is at work on any image of this host. */
export function isAnyCallAtWork(): boolean {
  return listFolder(recordsFolder()).some(isCallAtWork);
}

/** Whether a call is at work on one image. */
export function isCallAtWork(key: string): boolean {
  const fd = tryRead(() => openSync(join(recordsFolder(), key, 'lock'), 'r'));
  if (fd === undefined) return false;
  try {
    return !tryLock(fd, 'shared');
  } finally {
    closeSync(fd);
  }
}

function recordsFolder(): string {
  return join(hostPaths.run, 'datapath');
}

/** Runs an action, and reports a failure as one of the folder of records. */
function withStateError<T>(work: () => T): T {
  try {
    return work();
  } catch (error) {
    throw new PluginError(
      'StateFailed',
      `The records of this host's disks cannot be written to ${recordsFolder()} (${(error as NodeJS.ErrnoException).code ?? error}). Free space there, or make the folder writable.`,
      { cause: error },
    );
  }
}

async function lockFolder(folder: string, path: string, timeout: number): Promise<number> {
  for (;;) {
    const fd = withStateError(() => {
      makeHostFolder(hostPaths.run, 0o755);
      makeHostFolder(folder);
      return openLockFile(join(folder, 'lock'));
    });
    if (fd === undefined) continue;
    try {
      await lock(fd, 'exclusive', timeout, `the record of the image ${path}`);
      const current = statSync(join(folder, 'lock'), { throwIfNoEntry: false });
      if (current?.ino === fstatSync(fd).ino) return fd;
    } catch (error) {
      closeSync(fd);
      throw error;
    }
    // The previous call has removed the folder with this lock file, so a lock on it protects nothing.
    closeSync(fd);
  }
}

/** Removes a folder without a record. It stays if another call has made a new lock file in it. */
function removeFolder(folder: string): void {
  for (const name of ['state.json.new', 'state.json', 'lock']) rmSync(join(folder, name), { force: true });
  try {
    rmdirSync(folder);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code !== 'ENOTEMPTY' && code !== 'ENOENT') throw error;
  }
}

function openLockFile(file: string): number | undefined {
  try {
    return openSync(file, 'a', 0o600);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw error;
  }
}

function readRecord<R extends ActivationRecord>(file: string, isOurs: RecordGuard<R>): R | undefined {
  const record = tryRead((): unknown => JSON.parse(readFileSync(file, 'utf8')));
  return isRecord(record) && isOurs(record) ? record : undefined;
}

function isRecord(value: unknown): value is ActivationRecord {
  const record = value as Partial<ActivationRecord> | null;
  return (
    typeof record === 'object' &&
    record !== null &&
    typeof record.path === 'string' &&
    (record.mode === 'read-write' || record.mode === 'read-only') &&
    typeof record.sharable === 'boolean' &&
    Array.isArray(record.domains) &&
    record.domains.every((domain) => typeof domain === 'string')
  );
}
