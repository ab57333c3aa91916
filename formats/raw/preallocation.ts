/** The raw image of a fast disk has all its space, and keeps it. An attribute of its file says so. */
import { closeSync, constants, fsyncSync, openSync } from 'node:fs';
import { constants as system } from 'node:os';
import { getSystemErrorMessage } from 'node:util';
import { waitsFor } from '../../src/call/deadline.ts';
import { posix } from '../../src/posix/index.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { noSpace } from '../../src/storage-errors.ts';

const attribute = 'user.gfs2-sr.preallocated';
const { ENODATA, ENOTSUP, ENOSPC, EDQUOT } = system.errno;
/** Milliseconds for one step. gfs2 writes zeros to each new block. */
const stepLimit = 3_600_000;

/** Whether an image is preallocated. For a folder: whether its new images are. */
export function isPreallocated(path: string): boolean {
  using file = open(path);
  const found = posix().getXattr(file.fd, attribute);
  if (typeof found === 'string') return found === 'true';
  if (found === ENODATA || found === ENOTSUP) return false;
  throw failed(path, getSystemErrorMessage(-found));
}

/**
 * Sets the answer of {@link isPreallocated}, durably.
 *
 * @throws PluginError `PreallocationFailed`; NumberedError `NoSpace`.
 */
export function markPreallocated(path: string, isSo: boolean): void {
  if (isPreallocated(path) === isSo) return;
  using file = open(path);
  const errno = posix().setXattr(file.fd, attribute, String(isSo));
  if (errno === ENOSPC || errno === EDQUOT) throw noSpace('a fast disk', path, getSystemErrorMessage(-errno));
  if (errno !== 0) throw failed(path, getSystemErrorMessage(-errno));
  fsyncSync(file.fd);
}

/** Bytes of a step while a guest may wait for the file. */
export const stepBesideGuest = 64 << 20;

/** How a file gets its space. */
export interface Preallocating {
  /** Bytes of one step. Writes to the file wait for a step. All at once by default. */
  readonly step?: number;
  readonly signal?: AbortSignal;
  /** Receives the progress, from 0 to 1. */
  readonly report?: (progress: number) => void;
}

/**
 * Allocates a range of a file, durably. Changes neither its content nor its length, so the image needs no lock.
 *
 * @throws PluginError `PreallocationFailed`; NumberedError `NoSpace`; the signal's reason.
 */
export async function preallocate(
  path: string,
  start: number,
  end: number,
  { step = end, signal, report }: Preallocating = {},
): Promise<void> {
  const { CommandError, run } = await import('../../src/commands/run.ts');
  using file = open(path);
  for (let offset = start; offset < end; offset += step) {
    signal?.throwIfAborted();
    waitsFor(`the storage to allocate the image ${path}`, stepLimit);
    // By the descriptor, because fallocate(1) would create a file that was removed meanwhile.
    const args = ['-n', '-o', String(offset), '-l', String(Math.min(step, end - offset)), '/proc/self/fd/3'];
    await run('fallocate', args, { inherit: [file.fd], timeout: stepLimit }).catch((error: unknown) => {
      if (!(error instanceof CommandError)) throw error;
      const why = error.stderr.trim() || error.message;
      throw /No space left|quota exceeded/.test(why) ? noSpace('a fast disk', path, why) : failed(path, why);
    });
    report?.((Math.min(offset + step, end) - start) / (end - start));
  }
  fsyncSync(file.fd);
}

function open(path: string): Disposable & { readonly fd: number } {
  const fd = openSync(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  return { fd, [Symbol.dispose]: () => closeSync(fd) };
}

function failed(path: string, why: string): PluginError {
  return new PluginError(
    'PreallocationFailed',
    `The filesystem of ${path} cannot keep the space of a fast disk (${why}). It must support fallocate and extended attributes.`,
  );
}
