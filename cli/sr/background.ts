/** Runs background work for attached SRs. Users start it for one SR, and timers for all. */
import { isKind } from '../../src/smapi/errors.ts';
import { messageOf } from '../../src/text/error-message.ts';
import { type AttachedSr, findAttached, getAttached, listAttached } from '../../volume/attached/attached.ts';
import { admitBackgroundTask } from '../../volume/tasks/background.ts';
import { type Description, type Progress, runAsTask } from '../../volume/tasks/run.ts';
import { UsageError } from '../command/index.ts';
import { readOptions } from '../command/options.ts';
import type { Terminal } from '../text/terminal.ts';
import { findSr, isSrName } from './find.ts';

/** The arguments `(SR | --all) [--rate MIB_A_SECOND]`. */
export interface BackgroundArguments {
  readonly srs: readonly string[];
  readonly isForAll: boolean;
  /** Bytes a second; undefined without --rate. */
  readonly rate: number | undefined;
}

/** @throws UsageError; and the errors of {@link findSr}. */
export function readBackgroundArguments(args: readonly string[]): BackgroundArguments {
  // The name of an SR may begin with a dash.
  const name = args.find((word) => /^-(?!-(?:all|rate)$)/.test(word) && isSrName(word));
  const ordered =
    name === undefined || args.includes('--') ? args : [...args.filter((word) => word !== name), '--', name];
  const { values, flags, words } = readOptions(ordered, ['rate'], ['all']);
  const isForAll = flags.has('all');
  const [named, ...others] = words;
  if (others.length > 0 || isForAll !== (named === undefined)) {
    throw new UsageError('one SR must be named, or --all');
  }
  if (values.rate !== undefined && !/^[1-9]\d{0,5}$/.test(values.rate)) {
    throw new UsageError('--rate takes a whole number of MiB a second');
  }
  return {
    srs: named === undefined ? listAttached() : [findSr(named).uuid],
    isForAll,
    rate: values.rate === undefined ? undefined : Number(values.rate) * 1_048_576,
  };
}

/** The work for each SR. */
export interface BackgroundWork {
  /** The task's name. */
  readonly task: string;
  /** The command that started the task, as shown in the task. */
  readonly command: string;
  /** Does the work. Returns the text to print. */
  readonly work: (sr: AttachedSr, progress: Progress) => Promise<string>;
  /** Whether an error is no failure when a timer runs the work for all SRs. The timer will try again. */
  readonly isExpected: (error: unknown) => boolean;
  /** The error message if some SRs failed. */
  readonly failure: string;
}

/** A signal that aborts the work in order when a user or systemd stops this process. */
export function stoppedBySignals(): AbortSignal {
  const stop = new AbortController();
  for (const signal of ['SIGTERM', 'SIGINT'] as const) {
    process.once(signal, () => stop.abort(new Error(`it was stopped by ${signal}`)));
  }
  return stop.signal;
}

/** Runs work as a task, and shows its progress. `bytes` are those of the whole work, if they are known. */
export async function runShownTask<T>(
  description: Description,
  {
    stopped,
    terminal,
    bytes,
  }: { readonly stopped: AbortSignal; readonly terminal: Terminal; readonly bytes?: number },
  work: (progress: Progress) => Promise<T>,
): Promise<T> {
  using line = terminal.showProgress();
  return await runAsTask(description, ({ signal, report }) =>
    work({
      signal: AbortSignal.any([signal, stopped]),
      report(done, bytesDone = done * (bytes ?? 0)) {
        report(done);
        line.report(done, bytesDone);
      },
    }),
  );
}

/**
 * Does the work for one SR after the other, each as a task. Continues after a failure.
 *
 * @throws the error of `work` if there is only one SR; the reason for a stop of the process.
 */
export async function workFor(
  { srs, isForAll }: BackgroundArguments,
  { task, command, work, isExpected, failure }: BackgroundWork,
  terminal: Terminal,
): Promise<void> {
  const { print, note } = terminal;
  const stopped = stoppedBySignals();
  let hasFailed = false;
  for (const uuid of srs) {
    try {
      const sr = getAttached(uuid);
      const line = await runShownTask(
        { what: task, sr: sr.uuid, dbg: command },
        { stopped, terminal },
        async (progress) => await work(await admitBackgroundTask(sr.uuid), progress),
      );
      print(`${sr.uuid}: ${line}`);
    } catch (error) {
      const isFailure = !isForAll || !(isExpected(error) || hasLeft(uuid, error));
      if (stopped.aborted || (srs.length === 1 && isFailure)) throw error;
      note(`${uuid}: ${messageOf(error)}`);
      hasFailed ||= isFailure;
    }
  }
  if (hasFailed) throw new Error(failure);
}

/** Whether an SR was refused because it leaves this host, or has left it. A damaged record gives the same error. */
function hasLeft(uuid: string, error: unknown): boolean {
  if (!isKind(error, 'Sr_not_attached')) return false;
  return findAttached(uuid) !== undefined || !listAttached().includes(uuid);
}
