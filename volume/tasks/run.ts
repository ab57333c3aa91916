import { log } from '../../src/posix/log.ts';
import { NamedError } from '../../src/smapi/errors.ts';
import type { TaskResult } from '../../src/smapi/interface.ts';
import { messageOf } from '../../src/text/error-message.ts';
import {
  findTask,
  isCancelRequested,
  isPending,
  listTasks,
  removeTask,
  startOf,
  writeTask,
} from './record.ts';

/** Connects a running operation with its task. */
export interface Progress {
  /** Aborts when the task is cancelled. The reason is NamedError `Cancelled`. */
  readonly signal: AbortSignal;
  /** Reports the progress, from 0 to 1, and the bytes that are done if they are known. */
  readonly report: (progress: number, bytes?: number) => void;
}

/** Describes an operation in the list of tasks. */
export interface Description {
  /** The operation, such as `collect garbage`. */
  readonly what: string;
  /** The SR of the operation. */
  readonly sr: string;
  /** The `dbg` argument of the call, by which the caller recognises its task. */
  readonly dbg: string;
}

/** Milliseconds between checks for a cancellation, and between records of progress. */
const interval = 250;
/** Seconds for which an ended task is kept. Most callers never destroy their tasks. */
const keptFor = 3_600;

/**
 * Runs a long operation as a task. Other processes on this host can see its progress and cancel it. If its record
 * cannot be written, the operation still runs.
 *
 * @throws errors of `operation`.
 */
export async function runAsTask<T>(
  { what, sr, dbg }: Description,
  operation: (progress: Progress) => Promise<T>,
  resultOf: (value: T) => TaskResult = () => ['UnitResult', null],
): Promise<T> {
  removeOldTasks();
  const id = crypto.randomUUID();
  const start = performance.now();
  const task = { id, debug_info: dbg, ctime: Date.now() / 1000, state: ['Pending', 0] as const };
  const owner = { what, sr, pid: process.pid, started: startOf(process.pid) ?? '' };
  let progress = 0;
  let recorded = 0;
  const controller = new AbortController();
  const record = (state: Parameters<typeof writeTask>[0]['task']['state']): void =>
    tryToRecord(() => writeTask({ ...owner, task: { ...task, state } }));
  record(task.state);
  const timer = setInterval(() => {
    if (isCancelRequested(id) && !controller.signal.aborted) {
      controller.abort(new NamedError('Cancelled', id, `The task ${id} (${what}) was cancelled.`));
    }
    if (progress !== recorded) record(['Pending', progress]);
    recorded = progress;
  }, interval);
  try {
    const value = await operation({
      signal: controller.signal,
      report: (now) => {
        progress = Math.min(1, Math.max(0, now));
      },
    });
    record(['Completed', { duration: (performance.now() - start) / 1000, result: resultOf(value) }]);
    return value;
  } catch (error) {
    record(['Failed', messageOf(error)]);
    throw error;
  } finally {
    clearInterval(timer);
  }
}

function removeOldTasks(): void {
  tryToRecord(() => {
    for (const id of listTasks()) {
      const found = findTask(id)?.task;
      const isExpired = found === undefined || found.ctime < Date.now() / 1000 - keptFor;
      if (isExpired && (found === undefined || !isPending(found))) removeTask(id);
    }
  });
}

function tryToRecord(write: () => void): void {
  try {
    write();
  } catch (error) {
    log('warning', `a task was not recorded: ${messageOf(error)}`);
  }
}
