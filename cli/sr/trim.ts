import { formatSize } from '../../src/size.ts';
import { isKind } from '../../src/smapi/errors.ts';
import { trimSr } from '../../volume/space/trim.ts';
import { backgroundTasks } from '../../volume/tasks/background.ts';
import type { Terminal } from '../text/terminal.ts';
import { readBackgroundArguments, workFor } from './background.ts';

/**
 * Milliseconds. A timer skips an SR that any host has trimmed within this time, because the timers of all
 * hosts run once a week.
 */
const recently = 5 * 24 * 3_600_000;

/**
 * Errors that are no failure of the timer: another host trims the SR, the SR does not support it, or the SR
 * was detached.
 */
const expected = ['TrimRunning', 'TrimUnsupported', 'Cancelled'] as const;

/** `gfs2-sr sr trim` */
export async function trim(args: readonly string[], terminal: Terminal): Promise<void> {
  const given = readBackgroundArguments(args);
  await workFor(
    given,
    {
      task: backgroundTasks.trim,
      command: 'gfs2-sr sr trim',
      work: async (sr, { signal, report }) => {
        const unlessWithin = given.isForAll ? recently : 0;
        const done = await trimSr(sr, { signal, rate: given.rate, onProgress: report, unlessWithin });
        return typeof done === 'bigint'
          ? `${formatSize(done)} of free space discarded`
          : `left alone, because its free space was discarded on ${done.toISOString().slice(0, 10)}`;
      },
      isExpected: (error) => isKind(error, ...expected),
      failure: 'the free space of some SRs was not discarded',
    },
    terminal,
  );
}
