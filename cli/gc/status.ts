import { listPendingTasks, type PendingTask } from '../../volume/gc/status.ts';
import { type Answers, ask } from '../queries/index.ts';
import { readSrsArguments } from '../sr/arguments.ts';
import { type Column, formatTable } from '../text/table.ts';
import type { Terminal } from '../text/terminal.ts';

/** An SR with its garbage. */
interface Row {
  readonly uuid: string;
  readonly name: string;
  readonly garbage: Answers<'garbage'>['garbage'];
}

const columns: readonly Column<Row>[] = [
  { title: 'SR', value: ({ uuid }) => uuid, shrinks: 'uuid' },
  { title: 'NAME', value: ({ name }) => name, shrinks: 'text' },
  {
    title: 'IMAGES TO MERGE',
    value: ({ garbage }) => ('found' in garbage ? String(garbage.found.mergeable) : '?'),
    align: 'right',
  },
  {
    title: 'LONGEST CHAIN',
    value: ({ garbage }) => ('found' in garbage ? String(garbage.found.depth) : '?'),
    align: 'right',
  },
];

const taskColumns: readonly Column<PendingTask>[] = [
  { title: 'TASK', value: ({ id }) => id, shrinks: 'uuid' },
  { title: 'SR', value: ({ sr }) => sr, shrinks: 'uuid' },
  { title: 'WHAT', value: ({ what }) => what, shrinks: 'text' },
  { title: 'DONE', value: ({ progress }) => `${Math.floor(progress * 100)}%`, align: 'right' },
];

/** `gfs2-sr gc status` */
export async function status(args: readonly string[], terminal: Terminal): Promise<void> {
  const { srs, flags } = readSrsArguments(args, ['json']);
  const { print, printJson } = terminal;
  const answers = await ask(['garbage'], srs);
  const rows = srs.map(({ uuid, name }, index) => ({
    uuid,
    name,
    ...(answers[index] as Answers<'garbage'>),
  }));
  const tasks = listPendingTasks().filter(({ sr }) => srs.some(({ uuid }) => uuid === sr));
  if (flags.has('json')) {
    printJson({
      srs: rows.map(({ uuid, name, garbage }) => ({
        uuid,
        name,
        ...('found' in garbage
          ? { toMerge: garbage.found.mergeable, longestChain: garbage.found.depth }
          : {}),
        ...problemOf(garbage),
      })),
      tasks: tasks.map((task) => ({ ...task })),
    });
    return;
  }
  if (rows.length === 0) print('No SR is attached on this host.');
  else for (const line of formatTable(columns, rows, terminal)) print(line);
  for (const { uuid, garbage } of rows) {
    const { problem } = problemOf(garbage);
    if (problem !== undefined) print(`${uuid}: ${problem}`);
  }
  if (tasks.length > 0) for (const line of ['', ...formatTable(taskColumns, tasks, terminal)]) print(line);
}

/** Why the query failed, or why garbage collection merges nothing. */
function problemOf(garbage: Row['garbage']): { readonly problem?: string } {
  const problem = 'found' in garbage ? garbage.found.outdated : garbage.sentence;
  return problem === undefined ? {} : { problem };
}
