import { waitUntil } from '../../src/wait.ts';
import { findTask, isPending, listTasks, requestCancel } from './record.ts';

/** The names of background tasks for an SR. The SR is in use while one runs. */
export const backgroundTasks = { collection: 'collect garbage', trim: 'discard free space' } as const;

/** Milliseconds to wait for the end of the tasks. */
const timeout = 15_000;

/** Stops the background tasks of this host for an SR. Returns when they have ended, or after a timeout. */
export async function stopBackgroundTasks(sr: string): Promise<void> {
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
