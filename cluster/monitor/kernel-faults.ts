/** Protects this host from a fault of dlm, and resets it if its kernel has crashed in dlm or gfs2. */
import { setTimeout as sleep } from 'node:timers/promises';
import { hostPaths } from '../../src/host-paths.ts';
import { log } from '../../src/posix/log.ts';
import { listFolder } from '../../src/proc.ts';
import type { SpaceEvent } from '../array-space/monitor.ts';
import { followKernelLog } from './kernel-log.ts';
import { repairLockModes } from './lock-modes.ts';
import { resetHost } from './reset.ts';

/** Milliseconds. Locks are checked for this long after each event, with this pause between two checks. */
const duration = 3_000;
const pause = 20;

/**
 * @param hasLuns whether this host uses shared SRs now.
 * @param onSpaceEvent receives the events of thin arrays.
 */
export async function followKernelFaults(
  hasLuns: () => boolean,
  onSpaceEvent: (event: SpaceEvent) => void,
  signal: AbortSignal,
): Promise<void> {
  let end = 0;
  let isRepairing = false;
  const repair = async (): Promise<void> => {
    if (isRepairing) return;
    isRepairing = true;
    const failures = new Set<string>();
    let most = 0;
    for (; performance.now() < end && !signal.aborted; await sleep(pause)) {
      for (const filesystem of listFolder(`${hostPaths.sys}/fs/gfs2`)) {
        try {
          most = Math.max(most, repairLockModes(filesystem));
        } catch (error) {
          // The other filesystems still need their repair.
          failures.add((error as Error).message);
        }
      }
    }
    isRepairing = false;
    if (most > 0)
      log('info', `a host has left the cluster or the SR; file locks that gfs2 has released: ${most}`);
    for (const failure of failures) log('warning', `File locks could not be repaired: ${failure}`);
  };
  await followKernelLog((event) => {
    if (typeof event === 'object') {
      onSpaceEvent(event);
    } else if (event === 'recovery') {
      end = performance.now() + duration;
      void repair();
    } else if (hasLuns()) {
      // This host never releases its locks again, and the other hosts wait for them.
      resetHost('The kernel has crashed in gfs2 or dlm');
    } else {
      log('error', 'The kernel has crashed in gfs2 or dlm. Restart this host before it attaches an SR.');
    }
  }, signal);
}
