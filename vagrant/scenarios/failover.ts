import type { LunName } from '../lab/target.ts';
import type { Scenario } from './scenario.ts';
import { formCluster } from './support/cluster.ts';
import { type Loss, loseHost, powerCut } from './support/lose-host.ts';
import { temporarySr } from './support/temporary-sr.ts';

const lun: LunName = { target: 'pool', number: 1 };
const rounds = 10;

export const failover: Scenario = {
  name: 'failover',
  letter: 't',
  title: `${rounds} hosts are lost, one after the other`,
  proves: 'the disk of a lost host runs elsewhere each time, after about the same time',
  hosts: 2,
  minutes: 90,
  async run(stage) {
    const { hosts, host, step, afterwards } = stage;
    await step('a cluster without a fencing device', () => formCluster(hosts, 'storage'));
    afterwards(() => formCluster(hosts, 'power'));
    const sr = await temporarySr(stage, host(1), lun, 'the SR of scenario t');
    const losses: Loss[] = [];
    for (let round = 0; round < rounds; round += 1) losses.push(await loseHost(stage, sr, powerCut));
    await step('seconds until the locks are free', async () => listSorted(losses, 'recoveredAfter'));
    await step('seconds until the first write elsewhere', async () => listSorted(losses, 'writtenAfter'));
  },
};

function listSorted(losses: readonly Loss[], time: 'recoveredAfter' | 'writtenAfter'): string {
  return losses
    .map((loss) => loss[time])
    .sort((a, b) => a - b)
    .map((seconds) => seconds.toFixed(1))
    .join(' ');
}
