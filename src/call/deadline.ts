/**
 * Limits the time that a call waits for its host's storage.
 *
 * A system call on storage that hangs does not return, and cannot be interrupted. xapi waits for a call
 * without a limit, and holds the volume's lock meanwhile. So a separate thread answers for the thread that
 * hangs.
 */

import { posix } from '../posix/index.ts';
import { PluginError, toWireError } from '../smapi/errors.ts';
import { formatJson } from '../smapi/json.ts';
import { answerDescriptor } from './answer.ts';

/**
 * Milliseconds. Longer than calls wait for each other, so that a waiting call can name the call that hangs.
 */
const defaultLimit = 40_000;

let call = '';
let speaksJson = false;
let set = false;
let least = 0;
let continues = false;

/** Sets the name of this process's call, and the format of its answer. */
export function deadlineFor(entry: string, json: boolean): void {
  call = entry;
  speaksJson = json;
  least = 0;
}

/** Gives each further step of this call at least this many milliseconds, because a failure costs more than the wait. */
export function extendDeadlines(limit: number): void {
  least = limit;
}

/**
 * Sets a deadline for the next step of this call. If the call neither ends nor calls this function again
 * before the deadline, it fails with `CallTimeout`. Its process then ends as by `kill -9`.
 *
 * @param what the cause of the wait, such as `the storage of the SR in /srv/sr`.
 * @param limit milliseconds.
 */
export function waitsFor(what: string, limit = defaultLimit): void {
  if (call === '') return;
  // Tests use a shorter limit.
  const given = Number(process.env.GFS2_SR_DEADLINE_MS ?? Math.max(limit, least));
  set = true;
  if (continues) {
    const line = `${call} has waited ${given / 1000} s for ${what}. It continues in the background.`;
    posix().setDeadline(given, answerDescriptor(), 'null\n', line, launcher(), 0, true);
    return;
  }
  const error = new PluginError(
    'CallTimeout',
    `${call} has waited ${given / 1000} s for ${what}. See the kernel's log and that storage, and repeat the call when it answers.`,
  );
  const answer = speaksJson ? formatJson(toWireError(error)) : `${call}: ${error.message}`;
  posix().setDeadline(
    given,
    speaksJson ? answerDescriptor() : 2,
    `${answer}\n`,
    error.message,
    launcher(),
    1,
    false,
  );
}

/**
 * Runs the last work of a call without a result. If a deadline passes, the call succeeds, and its process completes the work when the
 * storage answers. The caller must hold a lock that later calls wait for.
 */
export async function completeEvenIfLate(what: string, work: () => Promise<void>): Promise<void> {
  continues = true;
  waitsFor(what);
  try {
    await work();
  } finally {
    continues = false;
    waitsFor(what);
  }
}

/** Whether this process runs a call, so that another thread can answer for it. */
export function canAnswerForHung(): boolean {
  return call !== '';
}

/**
 * Answers for a call whose thread hangs, from another thread, and ends the process. Does nothing if the call
 * has already answered.
 *
 * @param answer its result, as JSON.
 */
export function answerForHung(answer: string): void {
  posix().setDeadline(0, answerDescriptor(), `${answer}\n`, '', launcher(), 0, false);
}

function launcher(): number {
  return Number(process.env.GFS2_SR_LAUNCHER ?? 0);
}

/** Ends the deadline, because the call has its answer. */
export function endDeadline(): void {
  if (set) posix().endDeadline();
}
