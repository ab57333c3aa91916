/** Records of long operations on this host. Each is a file below /run. */

import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { removeFile, writeFileAtomically } from '../../src/atomic-file.ts';
import { hostPaths } from '../../src/host-paths.ts';
import { makeHostFolder } from '../../src/own-folder.ts';
import { readText } from '../../src/proc.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { type Task, task } from '../../src/smapi/interface.ts';
import { formatJson, parseJson } from '../../src/smapi/json.ts';
import { int, record, string, type TypeOf } from '../../src/smapi/schema.ts';
import { isUuid } from '../../src/uuid.ts';

const taskRecord = record('task_record', {
  task,
  /** The operation, such as `collect garbage`. */
  what: string,
  /** The SR of the operation. */
  sr: string,
  /** The id of the process. */
  pid: int,
  /** The start time of the process in ticks since boot, because the kernel reuses process ids. */
  started: string,
});

/** An operation with its process. */
export type TaskRecord = TypeOf<typeof taskRecord>;

function taskFolder(): string {
  return `${hostPaths.run}/task`;
}

function taskFile(id: string): string {
  return `${taskFolder()}/${id}.json`;
}

function cancelFile(id: string): string {
  return `${taskFolder()}/${id}.cancel`;
}

/** Writes a task's record. */
export function writeTask(record: TaskRecord): void {
  makeHostFolder(taskFolder());
  writeFileAtomically(taskFile(record.task.id), `${formatJson(taskRecord.encode(record, 'task'))}\n`);
}

/** Finds a task by its id. If its process died early, the task has failed. */
export function findTask(id: string): TaskRecord | undefined {
  // The id comes from a caller, so only a uuid may become part of a path.
  if (!isUuid(id)) return undefined;
  let found: TaskRecord;
  try {
    found = taskRecord.decode(parseJson(readFileSync(taskFile(id), 'utf8')), 'task');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw error;
  }
  if (!isPending(found.task) || startOf(found.pid) === found.started) return found;
  const died = `The process ${found.pid} ended before the task (${found.what}) was complete.`;
  return { ...found, task: { ...found.task, state: ['Failed', died] } };
}

/**
 * Finds a task by its id.
 *
 * @throws PluginError `TaskDoesNotExist`.
 */
export function getTask(id: string): TaskRecord {
  const found = findTask(id);
  if (found !== undefined) return found;
  throw new PluginError(
    'TaskDoesNotExist',
    `There is no task ${JSON.stringify(id.slice(0, 100))} on this host; Task.ls lists those that there are.`,
  );
}

/** Whether a task has not ended. */
export function isPending({ state }: Task): boolean {
  return state[0] === 'Pending';
}

/** Lists the ids of all tasks. */
export function listTasks(): readonly string[] {
  let names: readonly string[];
  try {
    names = readdirSync(taskFolder());
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return [];
    throw error;
  }
  return names.flatMap((name) => {
    const id = name.endsWith('.json') ? name.slice(0, -'.json'.length) : '';
    return isUuid(id) ? [id] : [];
  });
}

/** Removes all files of a task. */
export function removeTask(id: string): void {
  removeFile(taskFile(id));
  rmSync(cancelFile(id), { force: true });
}

/** Requests the process of a task to cancel it. */
export function requestCancel(id: string): void {
  writeFileSync(cancelFile(id), '', { mode: 0o600 });
}

/** Whether a cancellation of the task was requested. */
export function isCancelRequested(id: string): boolean {
  return existsSync(cancelFile(id));
}

/** Reads the start time of a process in ticks since boot; see proc(5). Undefined if there is no such process. */
export function startOf(pid: number): string | undefined {
  const stat = readText(`/proc/${pid}/stat`);
  // The start time is the 20th field after the process name. The name is in parentheses, and may contain any
  // character.
  return stat?.slice(stat.lastIndexOf(')') + 2).split(' ')[19];
}
