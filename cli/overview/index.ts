import type { Json } from '../../src/smapi/json.ts';
import { listPendingTasks } from '../../volume/gc/status.ts';
import { readFlags } from '../command/options.ts';
import type { Timer } from '../gc/timer.ts';
import { describeProblems } from '../problems/describe.ts';
import { srColumns, srToJson } from '../sr/describe.ts';
import type { SrState } from '../sr/state.ts';
import { formatTable } from '../text/table.ts';
import type { Terminal } from '../text/terminal.ts';
import type { FoundCluster } from './cluster.ts';
import { inspectHost } from './inspect-host.ts';

/** Milliseconds for the cluster. This is short, because a user waits. */
const timeout = 5_000;

/** `gfs2-sr`: an overview of this host. */
export async function show(args: readonly string[], terminal: Terminal): Promise<void> {
  const flags = readFlags(args, ['json']);
  const { srs, states, cluster, timer, problems } = await inspectHost(timeout);
  const { print, printJson, paint } = terminal;
  if (flags.has('json')) {
    printJson({
      cluster: cluster as Json,
      srs: states.map(srToJson),
      garbageTimer: timer,
      problems: problems.map((problem) => ({ ...problem })),
    });
    return;
  }
  print(`${paint('Cluster', 'title')}  ${await describeCluster(cluster)}`);
  print(`${paint('Garbage', 'title')}  ${describeGarbage(states, timer)}`);
  print('');
  if (states.length > 0) for (const line of formatTable(srColumns, states, terminal)) print(line);
  else print('No SR is attached on this host: xe sr-create makes one, and xe pbd-plug attaches it.');
  print('');
  print(problems.length === 0 ? paint('Nothing is wrong.', 'good') : 'What is wrong, the most urgent first:');
  for (const line of describeProblems(problems, srs, terminal)) print(line);
}

async function describeCluster(cluster: FoundCluster): Promise<string> {
  if (cluster === 'none') return 'not set up on this host; shared SRs need one';
  if (cluster === 'silent') return 'NO ANSWER';
  const { clusterLine } = await import('../cluster/status.ts');
  return clusterLine(cluster);
}

function describeGarbage(states: readonly SrState[], timer: Timer): string {
  const count = states.reduce((sum, { garbage }) => sum + (garbage?.mergeable ?? 0), 0);
  const isKnown = states.every(({ garbage }) => garbage !== undefined);
  const tasks = listPendingTasks().map(
    ({ what, progress }) => `, ${what} is at ${Math.floor(progress * 100)}%`,
  );
  const collected = timer === 'active' || timer === 'failed' ? '' : ', not collected by itself';
  const where = isKnown ? '' : ' where that is known';
  return `${count} ${count === 1 ? 'image' : 'images'} to merge${where}${collected}${tasks.join('')}`;
}
