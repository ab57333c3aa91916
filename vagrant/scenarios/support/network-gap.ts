/** Networks are away for a while, under writes and lock traffic. */
import { strict as assert } from 'node:assert';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Stage } from '../scenario.ts';
import { eventually } from './eventually.ts';
import type { Host } from './host.ts';
import { startLoad } from './load.ts';
import type { Sr } from './sr.ts';
import type { Working } from './work.ts';
import { longestGap } from './writer.ts';

export interface Gap {
  readonly what: string;
  readonly hosts: readonly Host[];
  readonly networks: readonly ('lab-cluster' | 'lab-storage')[];
}

/** Fails if the gap resets a host, or loses a file. */
export async function outlive(
  { hosts, host }: Stage,
  sr: Sr,
  working: readonly Working[],
  gap: Gap,
  seconds: number,
): Promise<string> {
  const cables = gap.hosts.flatMap(({ machine }) => gap.networks.map((network) => ({ machine, network })));
  const boots = await Promise.all(hosts.map((each) => each.bootId()));
  const folder = `${host(1).mountPoint(sr.uuid)}/traffic`;
  await host(1).exec(['mkdir', folder]);
  const loads = await Promise.all(
    hosts.map((each) => startLoad(each, 'locks', 'mktemp -p "$1" && sleep 1', [folder])),
  );
  const flushes = working.map(({ writer }) => writer.acknowledgements.length);
  await Promise.all(cables.map(({ machine, network }) => machine.cut(network, { carrier: 'kept' })));
  const end = sleep(seconds * 1000).then(() =>
    Promise.all(cables.map(({ machine, network }) => machine.heal(network))),
  );
  const announcesWait = async (): Promise<void> =>
    assert.match(
      await host(1).sh('gfs2-sr cluster status', [], { timeout: 240_000 }),
      /has\s+been\s+silent\s+for/,
    );
  // On an emulated host, the command can take longer than the short gap.
  if (seconds > 60) await eventually('the status', { within: seconds }, announcesWait).finally(() => end);
  await end;
  for (const { writer } of working) await writer.more(20, 120);
  await Promise.all(loads.map((load) => load.stop()));
  assert.deepEqual(await Promise.all(hosts.map((each) => each.bootId())), boots, 'a host was reset');
  const results = await Promise.all(loads.map((load) => load.look()));
  assert.deepEqual(
    results.flatMap(({ failures }) => failures),
    [],
  );
  const files = Number(await host(1).sh('ls "$1" | wc -l; rm -r "$1"', [folder]));
  assert.equal(
    files,
    results.reduce((sum, { rounds }) => sum + rounds, 0),
    'files of the shared folder are lost',
  );
  const pause = Math.max(...working.map(({ writer }, index) => longestGap(writer, flushes[index])));
  const wait = Math.max(...(await Promise.all(loads.map((load) => load.slowest()))));
  return `no reset; disks paused for ${pause.toFixed(1)} s, the shared lock for ${wait.toFixed(0)} s`;
}
