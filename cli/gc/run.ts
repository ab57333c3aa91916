import { isOutdated } from '../../volume/catalog/errors.ts';
import { describeMistake, readSettings } from '../../volume/config/settings.ts';
import { type Collected, collect } from '../../volume/gc/collect.ts';
import { backgroundTasks } from '../../volume/tasks/background.ts';
import { readBackgroundArguments, workFor } from '../sr/background.ts';
import type { Terminal } from '../text/terminal.ts';

/** `gfs2-sr gc run` */
export async function run(args: readonly string[], terminal: Terminal): Promise<void> {
  const given = readBackgroundArguments(args);
  const rate = given.rate ?? usualRate(terminal);
  await workFor(
    given,
    {
      task: backgroundTasks.collection,
      command: 'gfs2-sr gc run',
      work: async (sr, { signal, report }) =>
        describe(await collect(sr, { signal, rate, onProgress: report })),
      // The SR gets an upgrade later.
      isExpected: isOutdated,
      failure: 'the garbage of some SRs was not collected',
    },
    terminal,
  );
}

function usualRate({ note }: Terminal): number | undefined {
  const { collectionRate, mistakes } = readSettings();
  for (const mistake of mistakes) note(describeMistake(mistake));
  return collectionRate === undefined ? undefined : collectionRate * 1_048_576;
}

function describe(collected: Collected): string {
  const kept = [
    [collected.busy, 'in use'],
    [collected['gave-way'], 'gave way to processes that needed them'],
    [collected['no-space'], 'without the free space that a merge needs'],
    [collected.failed, 'failed, see the log'],
  ] as const;
  const why = kept.filter(([count]) => count > 0).map(([count, what]) => `${count} ${what}`);
  return `${collected.merged} images merged${why.length === 0 ? '' : `, left for later: ${why.join(', ')}`}`;
}
