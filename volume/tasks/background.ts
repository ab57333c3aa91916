/**
 * Keeps background tasks off an SR that leaves this host. The call that detaches or destroys it locks the SR's record,
 * and then looks for tasks. A task records itself, and then looks for that lock. So one of them sees the other.
 */
import { closeSync, openSync } from 'node:fs';
import { lock, tryLock } from '../../src/locks/flock.ts';
import { NamedError } from '../../src/smapi/errors.ts';
import { waitUntil } from '../../src/wait.ts';
import { type AttachedSr, attachedFile, getAttached } from '../attached/attached.ts';
import { findTask, isPending, listTasks, requestCancel } from './record.ts';

/** The names of background tasks for an SR. The SR is in use while one runs. */
export const backgroundTasks = { collection: 'collect garbage', trim: 'discard free space' } as const;

/** Milliseconds to wait for the end of the tasks. */
const timeout = 15_000;
/** Milliseconds to wait for another task that holds the lock only to test it. */
const passingTest = 500;

/** Stops the background tasks of this host for an SR, and runs `body`. No such task starts until `body` has ended. */
export async function withoutBackgroundTasks(sr: string, body: () => Promise<void>): Promise<void> {
  using record = openRecord(sr);
  if (record !== undefined) await lock(record.fd, 'shared', timeout, 'the record of the SR');
  await stopBackgroundTasks(sr);
  await body();
}

/**
 * Gets the SR for a background task that is already recorded.
 *
 * @throws NamedError `Sr_not_attached`, also while the SR is detached or destroyed.
 */
export async function admitBackgroundTask(sr: string): Promise<AttachedSr> {
  using record = openRecord(sr);
  const isFree = (): boolean => record === undefined || tryLock(record.fd, 'exclusive');
  if (await waitUntil(isFree, { timeout: passingTest, every: 20 })) return getAttached(sr);
  throw new NamedError('Sr_not_attached', sr, `The SR ${sr} is being detached or destroyed on this host.`);
}

/** Undefined if the SR has no record. Then no task starts for it. */
function openRecord(sr: string): (Disposable & { readonly fd: number }) | undefined {
  try {
    const fd = openSync(attachedFile(sr), 'r');
    return { fd, [Symbol.dispose]: () => closeSync(fd) };
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw error;
  }
}

/** Returns when the tasks have ended, or after a timeout. */
async function stopBackgroundTasks(sr: string): Promise<void> {
  const isRunning = (id: string): boolean => {
    const found = findTask(id);
    return found !== undefined && found.sr === sr && isBackground(found.what) && isPending(found.task);
  };
  const running = listTasks().filter(isRunning);
  for (const id of running) requestCancel(id);
  await waitUntil(() => !running.some(isRunning), { timeout, every: 50 });
}

function isBackground(what: string): boolean {
  return Object.values<string>(backgroundTasks).includes(what);
}
