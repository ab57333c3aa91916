import { NumberedError } from '../../src/smapi/errors.ts';
import { giveUpMirrors, isMirrored } from '../disks/copies.ts';
import type { RunningDisk } from '../disks/running-disk.ts';
import { hasWaitingWrites } from '../wait-for-space/library.ts';
import { type LiveDisk, withLiveDisk } from './live-disk.ts';
import { growDisk } from './live-resize.ts';
import { cancelMerge } from './merge-job.ts';
import { qemuMerging } from './merging.ts';
import { isStopped } from './pausing.ts';
import { prepareImage } from './prepare-image.ts';
import { recoverDisk } from './recover-disk.ts';

/**
 * Operations on a disk that QEMU serves. Each one first completes the work of calls that died.
 *
 * @throws NumberedError `SRFull` while its process is stopped or holds back writes.
 */
export function controlQemu(disk: LiveDisk): RunningDisk {
  requireRunning(disk);
  return {
    async recover() {
      await withLiveDisk(disk, (qmp) => recoverDisk(disk, qmp));
    },
    isMirrored: isMirrored(disk.key),
    prepare: async (image) =>
      await withLiveDisk(disk, async (qmp) => {
        await cancelMerge(qmp);
        await recoverDisk(disk, qmp);
        // xapi gives up a mirror by a snapshot (stop_internal in storage_migrate.ml of xen-api).
        giveUpMirrors(disk.key);
        return await prepareImage(disk, qmp, image);
      }),
    grow: (bytes) => growDisk(disk, Number(bytes)),
    merging: qemuMerging(disk),
  };
}

/**
 * Fails if the storage is full. A stopped process does not answer, and one that holds back writes answers
 * only after they are done.
 */
function requireRunning({ path, pid }: LiveDisk): void {
  if (!isStopped(pid) && !hasWaitingWrites(pid)) return;
  throw new NumberedError(
    44,
    'SRFull',
    `The running disk of the image ${path} is paused, because its storage is full. Destroy snapshots or volumes, grow the SR, or shut the disk's guest down. Then repeat the call.`,
  );
}
