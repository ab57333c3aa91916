/** Reads the free space of filesystems. A filesystem that hangs blocks only its own reader. */
import { statfs, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { arraySpaceOf } from '../../src/array-space.ts';
import { gfs2File } from '../../src/gfs2-sysfs.ts';
import { mountOf } from '../../src/mounts.ts';
import { readText } from '../../src/proc.ts';
import { limitToArray, type Space } from './thresholds.ts';

/** Milliseconds between two exchanges of allocation counts with the other hosts. */
const syncEvery = 250;

/**
 * Makes a function that reads the free space of a folder's filesystem, again and again.
 *
 * @returns a function that answers undefined if the folder does not exist or its storage fails.
 */
export function freeSpaceReader(folder: string): () => Promise<Space | undefined> {
  let synced = Number.NEGATIVE_INFINITY;
  return async () => {
    try {
      const array = arraySpaceOf(folder);
      // This host's writes are suspended while the array refuses them.
      if (array?.refusal === undefined && performance.now() - synced >= syncEvery) {
        await syncAllocationCounts(folder);
        synced = performance.now();
      }
      const { bavail, blocks, bsize } = await statfs(folder);
      return limitToArray({ free: bavail * bsize, total: blocks * bsize }, arraySpaceOf(folder));
    } catch {
      return undefined;
    }
  };
}

/**
 * Makes this host share its allocation counts. Hosts of a gfs2 count what they allocate and free by
 * themselves. They tell each other every 28 s (the mount's statfs_quantum), or on request (`statfs_sync` in
 * fs/gfs2/sys.c of Linux).
 */
async function syncAllocationCounts(folder: string): Promise<void> {
  const file = gfs2File(mountOf(folder), 'statfs_sync');
  // During a withdrawal, the request can spin for ever in XCP-ng's kernel; see volume/providers/lun/mount.ts.
  if (file === undefined || readText(join(dirname(file), 'withdraw')) === '1') return;
  await writeFile(file, '1\n');
}
