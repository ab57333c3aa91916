/** The messages that the monitors of a cluster send to their group. */
import type { HaTask } from '../ha/ports.ts';
import { isHaState } from '../ha/state.ts';
import type { MembersTask } from '../members/members.ts';
import type { StalemateTask } from './stalemate.ts';

/** A request to all hosts. */
export type Task =
  /** Remove the registrations of a lost host. */
  | { readonly fence: number }
  /** Be registered on a LUN. */
  | { readonly register: string }
  /** Check if any host reaches a LUN. */
  | { readonly reach: string }
  /** Start a worker of gfs2-sr pool validate, for a process group. */
  | { readonly validate: string }
  /** Check if another host answers on the management network. */
  | { readonly management: true }
  | HaTask
  | StalemateTask
  | MembersTask;

/** Every message carries the version of this protocol, for later versions. */
export const messageVersion = 1;

export type Message =
  /** Asks for an answer. With it, the sender has received all earlier messages. */
  | { readonly say: 'call'; readonly id: string }
  | { readonly say: 'here'; readonly id: string }
  /** Returns to its sender, which finds the time of sending in the id. `mounted` has the SCSI ids of the sender's SRs. */
  | { readonly say: 'probe'; readonly id: string; readonly mounted: readonly string[] }
  /** `task` is undefined if this version does not know it. */
  | { readonly say: 'do'; readonly id: string; readonly task: Task | undefined }
  | ({ readonly say: 'done'; readonly id: string } & Outcome);

/** The SCSI ids of the LUNs on which a host has done a task, and the reasons why it failed on others. The key `host` stands for no LUN. */
export interface Outcome {
  readonly done: readonly string[];
  readonly failed: Readonly<Record<string, string>>;
}

export function formMessage(message: Message): string {
  return JSON.stringify({ ...message, version: messageVersion });
}

/** Reads a message. Undefined if this version does not know it. */
export function parseMessage(text: string): Message | undefined {
  const { say, id, task, done, failed, mounted } = parseObject(text);
  if (typeof id !== 'string') return undefined;
  if (say === 'call' || say === 'here') return { say, id };
  if (say === 'probe') return { say, id, mounted: Array.isArray(mounted) ? mounted.map(String) : [] };
  if (say === 'do') return { say, id, task: isTask(task) ? task : undefined };
  if (say !== 'done' || !Array.isArray(done) || typeof failed !== 'object') return undefined;
  return { say, id, done: done.map(String), failed: failed as Readonly<Record<string, string>> };
}

function parseObject(text: string): Partial<Record<string, unknown>> {
  try {
    return (JSON.parse(text) ?? {}) as Partial<Record<string, unknown>>;
  } catch {
    return {};
  }
}

function isTask(task: unknown): task is Task {
  if (typeof task !== 'object' || task === null) return false;
  return (
    ('fence' in task && typeof task.fence === 'number') ||
    ('register' in task && typeof task.register === 'string') ||
    ('reach' in task && typeof task.reach === 'string') ||
    ('validate' in task && typeof task.validate === 'string') ||
    ('goesOn' in task && typeof task.goesOn === 'number') ||
    ('adopt' in task && typeof task.adopt === 'object') ||
    ('ha' in task && (task.ha === null || isHaState(task.ha))) ||
    'management' in task ||
    'recount' in task
  );
}
