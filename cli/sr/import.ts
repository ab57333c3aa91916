import { type ForeignPlace, isEmptyImage, openPlace } from '../../formats/foreign/index.ts';
import { messageOf } from '../../src/text/error-message.ts';
import type { AttachedSr } from '../../volume/attached/attached.ts';
import { withoutEmptySnapshots } from '../../volume/import/form-trees.ts';
import { importTree } from '../../volume/import/import-tree.ts';
import { type ImportPlan, listMissing, planImport, recordNewStates } from '../../volume/import/plan.ts';
import { takeTurn, tryTurn } from '../../volume/import/turn.ts';
import type { Progress } from '../../volume/tasks/run.ts';
import { UsageError } from '../command/index.ts';
import { readOptions } from '../command/options.ts';
import { printable } from '../text/characters.ts';
import { formatTable } from '../text/table.ts';
import type { Terminal } from '../text/terminal.ts';
import { runShownTask, stoppedBySignals } from './background.ts';
import { findSr } from './find.ts';
import { columns, listDisks, namesOf } from './import-listing.ts';

/** `gfs2-sr sr import` */
export async function importDisks(args: readonly string[], terminal: Terminal): Promise<void> {
  const { from, to, flags } = readArguments(args);
  const { print, printJson, note } = terminal;
  const sr = findSr(to);
  const place = openPlace(from);
  const isThorough = flags.has('yes');
  const onWait = (): void =>
    note(`Another import reads from ${place.name} on this host. This one starts when that has ended.`);
  using turn = isThorough ? await takeTurn(place.name, onWait) : tryTurn(place.name);
  const plan = await planImport(place, sr, { isThorough, hasTurn: turn !== undefined });
  const { obstacles, toImport } = plan;
  const disks = listDisks(plan);
  if (flags.has('json')) {
    printJson({ disks: disks.map((disk) => ({ ...disk })), obstacles });
    return;
  }
  if (disks.length === 0 && isThorough) {
    throw new Error(`there are no disks in ${from}; check the path, and whether its filesystem is mounted`);
  }
  if (disks.length === 0) print('There are no disks.');
  else for (const line of formatTable(columns, disks, terminal)) print(line);
  if (!flags.has('yes')) {
    for (const obstacle of obstacles) print(obstacle);
    if (toImport.length > 0) print('Nothing was done. Add --yes to import the disks that are ready.');
    return;
  }
  if (obstacles.length > 0) throw new Error(obstacles.join(' '));
  await recordNewStates(sr, plan);
  const failures = await importTrees(place, sr, plan, terminal);
  const missing = await listMissing(place, sr, plan, failures);
  if (missing.length === 0) return;
  print(`Not on the SR ${JSON.stringify(sr.name)}:`);
  for (const { name, why } of missing) print(`  ${printable(name)}: ${printable(why)}`);
  throw new Error(
    `disks of ${from} are missing on the new SR, or differ there; keep the old SR until they are there`,
  );
}

/**
 * Imports one tree after the other, each as a task; one that fails does not keep it from the others.
 *
 * @returns why volumes were not imported, by their keys.
 */
async function importTrees(
  place: ForeignPlace,
  sr: AttachedSr,
  { toImport: trees, needs }: ImportPlan,
  terminal: Terminal,
): Promise<ReadonlyMap<string, string>> {
  const { print, note } = terminal;
  const stopped = stoppedBySignals();
  const failures = new Map<string, string>();
  for (const [index, tree] of trees.entries()) {
    const names = namesOf(tree);
    note(`${index + 1} of ${trees.length}: ${names} ...`);
    const work = (progress: Progress): Promise<void> =>
      place.whileReadable(tree.images, () =>
        importTree(sr, withoutEmptySnapshots(tree, isEmptyImage), needs, progress),
      );
    const bytes = tree.images.reduce((sum, { file }) => sum + (needs.get(file) ?? 0), 0);
    try {
      await runShownTask(
        { what: 'import disks', sr: sr.uuid, dbg: 'gfs2-sr sr import' },
        { stopped, terminal, bytes },
        work,
      );
      print(`${names}: imported, and compared with what was read`);
    } catch (error) {
      if (stopped.aborted) throw error;
      const why = messageOf(error);
      note(`${names}: ${why}`);
      for (const { key } of tree.volumes) failures.set(key, why);
    }
  }
  return failures;
}

function readArguments(args: readonly string[]): {
  readonly from: string;
  readonly to: string;
  readonly flags: ReadonlySet<'yes' | 'json'>;
} {
  const { values, flags, words } = readOptions(args, ['to'], ['yes', 'json']);
  const [from, ...others] = words;
  if (values.to === undefined) throw new UsageError('--to must name the SR that gets the disks');
  if (from === undefined || others.length > 0) {
    throw new UsageError('one folder or volume group must be named');
  }
  if (flags.size > 1) throw new UsageError('--yes and --json exclude each other');
  return { from, to: values.to, flags };
}
