import { setTimeout as sleep } from 'node:timers/promises';
import type { Scenario } from './scenario.ts';
import { startBusyPool } from './support/busy-pool.ts';
import { becomesHealthy } from './support/health.ts';
import { type Fault, loseHost } from './support/lose-host.ts';
import { type Gap, outlive } from './support/network-gap.ts';
import { checkWork, stopWork } from './support/work.ts';

const both = ['lab-cluster', 'lab-storage'] as const;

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
