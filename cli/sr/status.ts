import { describeProblems } from '../problems/describe.ts';
import { formatTable } from '../text/table.ts';
import type { Terminal } from '../text/terminal.ts';
import { readSrsArguments } from './arguments.ts';
import { srColumns, srToJson } from './describe.ts';
import { findDamagedRecords, findStates } from './state.ts';

/** `gfs2-sr sr status` */
export async function status(args: readonly string[], terminal: Terminal): Promise<void> {
  const { srs, flags } = readSrsArguments(args, ['json']);
  const { print, printJson } = terminal;
  const states = await findStates(srs);
  const damaged = findDamagedRecords();
  if (flags.has('json')) {
    printJson(states.map(srToJson));
    return;
  }
  if (states.length === 0 && damaged.length === 0) print('No SR is attached on this host.');
  if (states.length > 0) for (const line of formatTable(srColumns, states, terminal)) print(line);
  for (const { disks } of states) {
    for (const { path, state } of disks)
      if (state === 'paused') print(`paused until there is space: ${path}`);
  }
  const problems = [...damaged, ...states.flatMap(({ problems }) => problems)];
  for (const line of describeProblems(problems, srs, terminal)) print(line);
}
