import { StandbyTarget } from '../lab/standby.ts';
import type { LunName } from '../lab/target.ts';
import type { Scenario } from './scenario.ts';
import { completeCluster, formCluster, startCluster, stopCluster } from './support/cluster.ts';
import { becomesHealthy } from './support/health.ts';
import type { Host } from './support/host.ts';
import { type Fault, loseHost, powerCut, switchOff } from './support/lose-host.ts';
import { attachSr, type Sr } from './support/sr.ts';
import { temporarySr } from './support/temporary-sr.ts';
import { startWork, stopWork, type Working } from './support/work.ts';
import { checkBlocks, longestGap } from './support/writer.ts';

const lun: LunName = { target: 'pool', number: 1 };

export const arrayFailover: Scenario = {
  name: 'array-failover',
  letter: 'v',
  title: 'the array goes on with its other controller',
  proves:
    'disks pause and go on, though that controller knows no reservations; a host that is lost after that, or together with a controller, is fenced all the same',
  // The last one is the other controller.
  hosts: 3,
  async run(stage) {
    const { vagrant, step, afterwards } = stage;
    const hosts = stage.hosts.slice(0, -1);
    const standby = stage.hosts.at(-1) as Host;
    const array = new StandbyTarget(vagrant.machine('target'), standby.machine);
    await step('a cluster without a fencing device', async () => {
      await stopCluster(standby);
      return await formCluster(hosts, 'storage');
    });
    afterwards(() => formCluster(stage.hosts, 'power'));
    const sr = await temporarySr({ ...stage, hosts }, hosts[0] as Host, lun, 'the SR of scenario v');
    await array.prepare();
    afterwards(() => array.failBack());

    await step('the other controller takes over', () => writeMeanwhile(hosts, sr, () => array.failOver()));
    await loseHost({ ...stage, hosts }, sr, { ...powerCut, what: 'loses its power after that' });
    const together: Fault = {
      ...powerCut,
      what: 'loses its power together with that controller',
      strike: ({ machine }) => Promise.all([machine.powerCut(), array.failBack()]),
    };
    await loseHost({ ...stage, hosts }, sr, together);

    await array.prepare();
    const [lost, others] = [hosts.at(-1) as Host, hosts.slice(0, -1)];
    await step(`the other controller takes over while ${lost.name} has no power`, async () => {
      // After the array has forgotten its hosts, a fence takes longer than calls wait.
      await switchOff(lost, others[0] as Host);
      return await writeMeanwhile(others, sr, () => array.failOver());
    });
    await step(`${lost.name} comes back`, async () => {
      await lost.machine.start();
      await startCluster(lost);
      await completeCluster(hosts, 120);
      await attachSr(hosts, sr);
      return 'with the SR';
    });
    await step('the first controller is back', () => writeMeanwhile(hosts, sr, () => array.failBack()));
  },
};

/** Has all hosts write while something happens to the array, and sees that nothing is lost. */
async function writeMeanwhile(hosts: readonly Host[], sr: Sr, happens: () => Promise<void>): Promise<string> {
  await attachSr(hosts, sr);
  const working: Working[] = [];
  for (const each of hosts) working.push(await startWork(each, sr));
  for (const { writer } of working) await writer.more(20, 120);
  await happens();
  const seen: string[] = [];
  for (const work of working) {
    const { host, writer, disk } = work;
    await writer.more(20, 240);
    await becomesHealthy(host, sr);
    await writer.stop();
    const blocks = await checkBlocks(host, disk.device, writer);
    seen.push(`${host.name}: ${blocks}, longest gap ${longestGap(writer).toFixed(1)} s`);
    await stopWork(work);
  }
  return seen.join('; ');
}
