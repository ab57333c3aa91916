import { createHash } from 'node:crypto';
import { hostPaths } from '../../../src/host-paths.ts';
import { withLockFile } from '../../../src/locks/lock-file.ts';

/** Milliseconds that a call waits for another call that uses the same LUN on this host. */
const defaultTimeout = 30_000;

/**
 * Milliseconds that SR.attach and SR.detach wait for the LUN. If they give up, the admin must plug or unplug the PBD
 * again. So they outlast an attach that waits 240 s for its mount.
 */
export const plugTimeout = 300_000;

/**
 * Runs one call at a time that creates, attaches, detaches, destroys or grows an SR on a LUN of this host.
 * The holder may remove what earlier calls have left, because those calls are dead.
 *
 * @param timeout milliseconds.
 * @throws PluginError `LockTimeout`.
 */
export async function withLunLock<T>(
  scsiId: string,
  body: () => Promise<T>,
  timeout = defaultTimeout,
): Promise<T> {
  // Hash the SCSI id, because the array chooses its text.
  const name = createHash('sha256').update(scsiId).digest('hex').slice(0, 32);
  return await withLockFile(`${hostPaths.run}/lun/${name}.lock`, timeout, 'the LUN', body);
}
