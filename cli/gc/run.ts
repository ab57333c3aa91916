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
  let failed = 0;
  await workFor(
    given,
    {
      task: backgroundTasks.collection,
      command: 'gfs2-sr gc run',
      async work(sr, { signal, report }) {
        const collected = await collect(sr, { signal, rate, onProgress: report });
        for (const why of new Set(collected.failures.values())) terminal.note(`${sr.uuid}: ${why}`);
        if (collected.advice !== undefined)
          terminal.note(`${sr.uuid}: The SR is still full. ${collected.advice}`);
        failed += collected.failures.size;
        return describe(collected);
      },
      // The SR gets an upgrade later.
      isExpected: isOutdated,
      failure: 'the garbage of some SRs was not collected',
    },
    terminal,
  );
  if (failed > 0) throw new Error(`${failed} ${failed === 1 ? 'image' : 'images'} could not be merged`);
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
    [collected.failures.size, 'failed, see the log'],
  ] as const;
  const why = kept.filter(([count]) => count > 0).map(([count, what]) => `${count} ${what}`);
  return `${collected.merged} images merged${why.length === 0 ? '' : `, left for later: ${why.join(', ')}`}`;
}
