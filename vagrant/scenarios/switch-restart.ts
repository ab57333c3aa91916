import { strict as assert } from 'node:assert';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Scenario, Stage } from './scenario.ts';
import { startBusyPool } from './support/busy-pool.ts';
import { eventually } from './support/eventually.ts';
import { becomesHealthy } from './support/health.ts';
import type { Host } from './support/host.ts';
import { startLoad } from './support/load.ts';
import { type Fault, loseHost } from './support/lose-host.ts';
import type { Sr } from './support/sr.ts';
import { checkWork, stopWork, type Working } from './support/work.ts';
import { longestGap } from './support/writer.ts';

const both = ['lab-cluster', 'lab-storage'] as const;

interface Gap {
  readonly what: string;
  readonly hosts: readonly Host[];
  readonly networks: readonly (typeof both)[number][];
}

/** The host returns while its corosync still waits for the others. */
const isolation: Fault = {
  what: 'alone loses both networks',
  strike: ({ machine }) => Promise.all(both.map((network) => machine.cut(network, { carrier: 'kept' }))),
  async relieve({ machine }) {
    await machine.heal('lab-cluster');
    await sleep(20_000);
    await machine.heal('lab-storage');
  },
};

export const switchRestart: Scenario = {
  name: 'switch-restart',
  title: 'a switch restarts',
  proves:
    'gaps of 30 and 100 s under lock traffic reset no host, and lose no write; a host that alone loses both networks is fenced, and its return harms nobody',
  hosts: 2,
  async run(stage) {
    const { hosts, step, afterwards } = stage;
    const { sr, working } = await startBusyPool(stage);
    afterwards(() => Promise.allSettled(working.map(stopWork)));
    const gaps: readonly Gap[] = [
      { what: 'the cluster network', hosts, networks: ['lab-cluster'] },
      { what: 'both networks', hosts, networks: both },
      // Of two hosts, that is the first gap again.
      ...(hosts.length > 2
        ? [{ what: 'the cluster network of one host', hosts: hosts.slice(0, 1), networks: both.slice(0, 1) }]
        : []),
    ];
    for (const gap of gaps) {
      for (const seconds of [30, 100])
        await step(`${seconds} s without ${gap.what}`, () => outlive(stage, sr, working, gap, seconds));
    }
    await step('all that was written', async () => {
      await Promise.all(working.map(stopWork));
      await Promise.all(hosts.map((each) => becomesHealthy(each, sr)));
      const counts = await Promise.all(working.map((work) => checkWork(work.host, work)));
      return `${counts.join(', ')} acknowledged blocks are there`;
    });
    await loseHost(stage, sr, isolation);
  },
};

async function outlive(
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
