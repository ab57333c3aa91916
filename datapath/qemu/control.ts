import { NumberedError, PluginError } from '../../src/smapi/errors.ts';
import { giveUpMirrors, isMirrored } from '../disks/copies.ts';
import type { RunningDisk } from '../disks/running-disk.ts';
import { hasWaitingWrites } from '../preloaded/library.ts';
import { describeCorruption } from './corruption.ts';
import { type LiveDisk, withLiveDisk } from './live-disk.ts';
import { growDisk } from './live-resize.ts';
import { qemuMerging } from './merging.ts';
import { isPaused, isStopped } from './pausing.ts';
import { prepareImage } from './prepare-image.ts';
import { recoverDisk } from './recover-disk.ts';

/**
 * Operations on a disk that QEMU serves. Each one first completes the work of calls that died.
 *
 * @throws NumberedError `SRFull` while its process is stopped or holds back writes.
 */
export function controlQemu(disk: LiveDisk): RunningDisk {
  // A stopped process does not answer, and one that holds back writes answers only after they are done.
  if (isStopped(disk.pid) || hasWaitingWrites(disk.pid)) throw srFull(disk);
  return {
    async recover() {
      await withLiveDisk(disk, (qmp) => recoverDisk(disk, qmp));
    },
    isMirrored: isMirrored(disk.key),
    async prepare(image, freesSpace) {
      const damage = describeCorruption(disk.key, disk.path);
      if (damage !== undefined) throw new PluginError('ImageDamaged', damage);
      if (freesSpace !== true && isPaused(disk)) throw srFull(disk);
      return await withLiveDisk(disk, async (qmp) => {
        await recoverDisk(disk, qmp);
        // xapi gives up a mirror by a snapshot (stop_internal in storage_migrate.ml of xen-api).
        giveUpMirrors(disk.key);
        return await prepareImage(disk, qmp, image);
      });
    },
    async grow(bytes) {
      if (isPaused(disk)) throw srFull(disk);
      await growDisk(disk, Number(bytes));
    },
    merging: qemuMerging(disk),
  };
}

function srFull({ path }: LiveDisk): NumberedError {
  return new NumberedError(
    44,
    'SRFull',
    `The running disk of the image ${path} is paused, because its storage is full. Destroy snapshots or volumes, grow the SR, or shut the disk's guest down. Then repeat the call.`,
  );
}
