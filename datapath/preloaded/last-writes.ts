import { PluginError } from '../../src/smapi/errors.ts';
import { waitUntil } from '../../src/wait.ts';
import { hasWaitingWrites } from './library.ts';

/**
 * Milliseconds for waiting writes to complete after space was freed. A tapdisk tries one write per second.
 */
const completionTimeout = 3_000;
/** Milliseconds between two checks. */
const pause = 20;

/**
 * Waits until no write of a disk's process waits for space. Otherwise the release of the disk would wait,
 * too.
 *
 * @throws PluginError `DeviceInUse`.
 */
export async function requireWritten(pid: number, path: string): Promise<void> {
  const isWritten = await waitUntil(() => !hasWaitingWrites(pid), {
    timeout: completionTimeout,
    every: pause,
  });
  if (!isWritten) throw stillWaiting(pid, path);
}

/** The error if a disk cannot be released because its last writes wait for space. */
export function stillWaiting(pid: number, path: string): PluginError {
  return new PluginError(
    'DeviceInUse',
    `The disk of the image ${path} has writes that wait, because its storage is full. Destroy snapshots or volumes, or grow the SR. Then repeat the call. If you do not need these writes, kill the process ${pid} instead.`,
  );
}
