/** A file that reserves space for merges, in case the rest of an SR's storage is full. */

import { closeSync, constants, openSync, rmSync } from 'node:fs';
import { pauseThresholds } from '../../datapath/running/index.ts';
import { log } from '../../src/posix/log.ts';
import { messageOf } from '../../src/text/error-message.ts';
import type { AttachedSr } from '../attached/attached.ts';
import { allocatedSize } from '../images/allocation.ts';
import { reserveFile } from '../layout/sr-folder.ts';
import { loadProvider } from '../providers/index.ts';
import { changeCatalog } from '../store/catalog.ts';

/** The reserve takes 1/64 of the filesystem, and at most 1 GiB. */
const filesystemParts = 64n;
const maximum = 1n << 30n;
const pageSize = 4096n;
/** Bytes that lock files may take. */
const lockSpace = 1n << 20n;

export function sizeOfReserve(folder: string): bigint {
  return allocatedSize(reserveFile(folder)) ?? 0n;
}

/**
 * Removes the reserve. Another process may take the space before the caller. The caller holds the lock of the
 * catalog.
 */
export function releaseReserve(folder: string): void {
  rmSync(reserveFile(folder), { force: true });
}

/** Removes the reserve if the storage has too little space for the lock files of merges. */
export async function makeSpaceForLocks(sr: AttachedSr): Promise<void> {
  const { space } = await loadProvider(sr.provider);
  if (space(sr).free < lockSpace) await changeCatalog(sr, () => releaseReserve(sr.path));
}

/** The size of the reserve to create. 0 if it exists, or if it would cause disks to be paused. */
function missingReserve(
  { free, total }: { readonly free: bigint; readonly total: bigint },
  held: bigint,
): bigint {
  const wanted = total / filesystemParts < maximum ? total / filesystemParts : maximum;
  const size = (wanted / pageSize) * pageSize;
  return held >= size || Number(free - size) < pauseThresholds(Number(total)).high ? 0n : size;
}

/** Creates the reserve if it is missing and there is enough free space. */
export async function ensureReserve(sr: AttachedSr): Promise<void> {
  const { space } = await loadProvider(sr.provider);
  try {
    const sizeToMake = (): bigint => missingReserve(space(sr), sizeOfReserve(sr.path));
    // The reserve exists in most passes, so they do not need the exclusive lock.
    if (sizeToMake() === 0n) return;
    await changeCatalog(sr, async () => {
      const size = sizeToMake();
      if (size === 0n) return;
      const { run } = await import('../../src/commands/run.ts');
      const file = reserveFile(sr.path);
      closeSync(openSync(file, constants.O_WRONLY | constants.O_CREAT | constants.O_NOFOLLOW, 0o600));
      try {
        // This allocates the space without writing data.
        await run('fallocate', ['-l', String(size), file]);
      } catch (error) {
        rmSync(file, { force: true });
        throw error;
      }
    });
  } catch (error) {
    log('warning', `the SR ${sr.uuid} has no reserve for merges: ${messageOf(error)}`);
  }
}
