import type { HaStatus } from '../../cluster/pool/ha-status.ts';
import { type HostStatus, poolStatus } from '../../cluster/pool/status.ts';
import { withXenApi } from '../../src/xen-api.ts';
import { readFlags } from '../command/options.ts';
import { linesFor } from '../text/sentences.ts';
import { type Column, formatTable } from '../text/table.ts';
import type { Terminal } from '../text/terminal.ts';
import { poolTimeout } from './enable.ts';

/** `gfs2-sr pool status` */
export async function status(args: readonly string[], terminal: Terminal): Promise<void> {
  const flags = readFlags(args, ['json']);
  const { isEnabled, problem: ofAll, hosts, ha } = await withXenApi(poolTimeout, poolStatus);
  if (flags.has('json')) {
    terminal.print(JSON.stringify({ enabled: isEnabled, problem: ofAll, hosts, ha }));
    return;
  }
  const columns: readonly Column<HostStatus>[] = [
    { title: 'HOST', value: ({ name }) => name, shrinks: 'text' },
    { title: 'NODE', value: ({ nodeId }) => (nodeId === undefined ? '' : String(nodeId)), align: 'right' },
    { title: 'VERSION', value: ({ version = '' }) => version },
    {
      title: 'STATE',
      value: ({ problem }) => (problem === undefined ? 'well' : 'NOT WELL'),
      style: ({ problem }) => (problem === undefined ? 'good' : 'bad'),
    },
  ];
  for (const line of formatTable(columns, hosts, terminal)) terminal.print(line);
  for (const { name, problem } of hosts) {
    if (problem !== undefined)
      for (const line of linesFor(terminal, `${name}: ${problem}`)) terminal.print(line);
  }
  if (ofAll !== undefined) for (const line of linesFor(terminal, ofAll)) terminal.print(line);
  for (const sentence of ha === undefined ? [] : describeHa(ha))
    for (const line of linesFor(terminal, sentence)) terminal.print(line);
  if (!isEnabled) terminal.print('The pool has no cluster; give it one: gfs2-sr pool enable');
}

function describeHa({ enabled, survives, planned, heartbeatSr, problems }: HaStatus): readonly string[] {
  if (enabled) {
    const hosts = `${survives} ${survives === 1 ? 'host' : 'hosts'}`;
    return [
      `High availability is on. The cluster survives the loss of ${hosts}, and xapi has a plan for ${planned}.`,
      ...problems,
    ];
  }
  if (problems.length > 0) return ['High availability is off, and cannot be enabled yet.', ...problems];
  return [`High availability is off; to enable it, run: xe pool-ha-enable heartbeat-sr-uuids=${heartbeatSr}`];
}
