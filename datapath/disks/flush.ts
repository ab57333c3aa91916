import { closeSync, constants, fsyncSync, openSync } from 'node:fs';
import { waitsFor } from '../../src/call/deadline.ts';
import { flushLun, preload } from '../../src/commands/preload.ts';
import { PluginError } from '../../src/smapi/errors.ts';

/** Milliseconds for a flush. The page cache can hold gigabytes of writes. */
const limit = 60_000;
/** Milliseconds for a flush with `lossy`. */
const lossyLimit = 10_000;

/**
 * Flushes an image, or a device on an image, to the storage.
 *
 * @param lossy for Datapath.detach, which must not hang with the storage: flushes in another process, and
 * waits less.
 * @throws PluginError `FlushFailed` if data was lost; errors of opening the file.
 */
export async function flushFile(path: string, lossy: boolean): Promise<void> {
  waitsFor(`the storage to flush ${path}`, limit);
  if (lossy) {
    await flushElsewhere(path);
    return;
  }
  const fd = openSync(path, constants.O_RDONLY | constants.O_NOFOLLOW);
  try {
    fsyncSync(fd);
  } catch (error) {
    throw flushFailed(path, String((error as NodeJS.ErrnoException).code ?? error), error);
  } finally {
    closeSync(fd);
  }
}

async function flushElsewhere(path: string): Promise<void> {
  const { CommandError, run } = await import('../../src/commands/run.ts');
  try {
    // sync(1) before coreutils 8.24 would flush all filesystems of the host instead.
    const args = ['if=/dev/null', `of=${path}`, 'conv=nocreat,notrunc,fsync', 'status=none'];
    await run('dd', args, { timeout: lossyLimit, environment: preload(flushLun) });
  } catch (error) {
    throw error instanceof CommandError ? flushFailed(path, error.message, error) : error;
  }
}

/** The error if the storage did not take all writes to an image or device. */
export function flushFailed(path: string, why: string, cause: unknown): PluginError {
  return new PluginError(
    'FlushFailed',
    `The storage did not flush all data of ${path} (${why}). The latest writes can be lost. Check its free space and its paths, then repeat the call.`,
    { cause },
  );
}
