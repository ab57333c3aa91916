import type { LunName } from '../lab/target.ts';
import type { Scenario } from './scenario.ts';
import { completeCluster, formCluster, startCluster, stopCluster } from './support/cluster.ts';
import { becomesHealthy } from './support/health.ts';
import type { Host } from './support/host.ts';
import { loseEachOther } from './support/lose-each-other.ts';
import { faults, type Loss, loseAll, loseHost, powerCut } from './support/lose-host.ts';
import { attachSr, detachSr, type Sr } from './support/sr.ts';
import { temporarySr } from './support/temporary-sr.ts';
import { startWork, stopWork } from './support/work.ts';
import { longestGap } from './support/writer.ts';

const lun: LunName = { target: 'pool', number: 1 };

export const storageFence: Scenario = {
  name: 'storage-fence',
  letter: 'q',
  title: 'hosts without a fencing device lose each other',
  proves:
    'whatever happens to a host, the others take it from the storage and go on with its disk, to which it writes no more; it resets itself and comes back; nobody else is reset, also after the target has forgotten who may write',
  // Or three: a majority decides then, and not a race.
  hosts: 2,
  async run(stage) {
    const { hosts, host, step, afterwards, vagrant } = stage;
    await step('a cluster without a fencing device', () => formCluster(hosts, 'storage'));
    afterwards(() => formCluster(hosts, 'power'));
    const sr = await temporarySr(stage, host(1), lun, 'the SR of scenario q', chooseFormat());
    const losses: Loss[] = [];
    if (hosts.length > 2) await loseEachOther(stage, sr);
    for (const fault of faults) losses.push(await loseHost(stage, sr, fault));
    await step('the target starts anew, and has forgotten who may write', async () => {
      await attachSr(hosts, sr);
      await vagrant.machine('target').powerCut();
      await vagrant.machine('target').start();
      for (const each of hosts) await becomesHealthy(each, sr);
      return 'the SR is healthy on all hosts';
    });
    losses.push(await loseHost(stage, sr, { ...powerCut, what: 'loses its power after that' }));
    await step(`${hosts.at(-1)?.name} is shut down in good order`, () => shutDown(hosts, sr));
    await loseAll(stage, sr);
    await step(`all losses, of ${hosts.length} hosts`, async () => describeLosses(losses));
  },
};

function chooseFormat(): 'raw' | 'qcow2' | 'fast' {
  const format = process.env.LAB_FORMAT ?? 'raw';
  if (format === 'raw' || format === 'qcow2' || format === 'fast') return format;
  throw new Error(`LAB_FORMAT is "${format}", and not raw, qcow2 or fast.`);
}

/** Has the last host leave while the first one writes, which also takes the SR into use anew meanwhile. */
async function shutDown(hosts: readonly Host[], sr: Sr): Promise<string> {
  const [stays, leaves] = [hosts[0] as Host, hosts.at(-1) as Host];
  await attachSr(hosts, sr);
  const work = await startWork(stays, sr);
  await detachSr([leaves], sr);
  await stopCluster(leaves);
  await work.writer.more(50, 60);
  await stopWork(work);
  await detachSr([stays], sr);
  await attachSr([stays], sr);
  await startCluster(leaves);
  await completeCluster(hosts, 120);
  return `${stays.name} writes on, with a pause of ${longestGap(work.writer).toFixed(1)} s at most, and attaches the SR again`;
}

function describeLosses(losses: readonly Loss[]): string {
  const blocks = losses.reduce((sum, loss) => sum + loss.blocks, 0);
  const rows = losses.map(({ what, lost, recoveredAfter, activeAfter, longestGap }) =>
    [
      what.padEnd(28),
      `${lost} was lost`,
      `its locks free after ${recoveredAfter.toFixed(0)} s`,
      `its disk elsewhere after ${activeAfter.toFixed(0)} s`,
      `longest gap of the others ${longestGap.toFixed(1)} s`,
    ].join('  '),
  );
  return [`${blocks} acknowledged blocks are there`, ...rows].join('\n             ');
}
