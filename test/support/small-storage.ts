/** A filesystem of its own for a test, that can be filled and emptied. */
import { execFileSync } from 'node:child_process';
import { rmSync, statfsSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { mountImage } from './loop-devices.ts';

const MiB = 2 ** 20;

/** A small filesystem that is mounted. */
export interface SmallStorage {
  /** Has no more than some mebibytes left. */
  leave(mebibytes: number): void;
  /** Mebibytes that are free. */
  free(): number;
  /** Gives back what was taken, or some mebibytes of it. */
  makeRoom(mebibytes?: number): void;
  unmount(): void;
}

/**
 * Mounts an ext4. With 2 GiB, disks are paused below 122 MiB, and go on at 183.
 *
 * @param file that takes it, sparse.
 */
export function mountSmallStorage(file: string, folder: string, mebibytes = 2048): SmallStorage {
  writeFileSync(file, '');
  truncateSync(file, mebibytes * MiB);
  execFileSync('mkfs.ext4', ['-q', '-m', '0', '-E', 'lazy_itable_init=1', file]);
  mountImage(file, folder);
  const ballast = join(folder, 'ballast');
  const free = (): number => {
    const { bavail, bsize } = statfsSync(folder);
    return (bavail * bsize) / MiB;
  };
  return {
    leave(mebibytes) {
      execFileSync('fallocate', ['-l', String(Math.floor((free() - mebibytes) * MiB)), ballast]);
    },
    free,
    makeRoom(mebibytes) {
      if (mebibytes === undefined) rmSync(ballast);
      else truncateSync(ballast, Math.max(0, Math.floor(statSync(ballast).size - mebibytes * MiB)));
    },
    // Lazily: a disk's process that a test has killed may not have let go of its files yet.
    unmount: () => execFileSync('umount', ['-l', folder]),
  };
}
