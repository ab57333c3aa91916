/** No host hears any other one for longer than the cluster waits. The LUN then decides which one continues. */
import { strict as assert } from 'node:assert';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Stage } from '../scenario.ts';
import { completeCluster, startCluster } from './cluster.ts';
import { eventually } from './eventually.ts';
import type { Host } from './host.ts';
import { activate, attachSr, type Sr } from './sr.ts';
import { startWork, stopWork, type Working } from './work.ts';
import { checkBlocks, longestGap } from './writer.ts';

/** Milliseconds: longer than the cluster waits for a gap. */
const silence = 130_000;

/** Has all hosts lose each other at once while they write, and sees that one goes on and the others come back. */
export async function loseEachOther({ hosts, step }: Stage, sr: Sr): Promise<void> {
  await step('all hosts lose each other at once', async () => {
    await attachSr(hosts, sr);
    const working: Working[] = [];
    for (const each of hosts) working.push(await startWork(each, sr));
    for (const { writer } of working) await writer.more(20, 120);
    const boots = new Map(await Promise.all(hosts.map(async (each) => [each, await each.bootId()] as const)));
    const isReset = async (each: Host): Promise<boolean> => (await each.bootId()) !== boots.get(each);
    await Promise.all(hosts.map(({ machine }) => machine.cut('lab-cluster', { carrier: 'kept' })));
    await sleep(silence);
    await Promise.all(hosts.map(({ machine }) => machine.heal('lab-cluster')));
    const survivor = await eventually('the reset of all but one', { within: 300 }, async () => {
      const well: Working[] = [];
      for (const work of working) if (!(await isReset(work.host))) well.push(work);
      assert.equal(well.length, 1, `${well.length} hosts were not reset`);
      return well[0] as Working;
    });
    const lost = working.filter((work) => work !== survivor);
    for (const { host } of lost) await startCluster(host);
    await completeCluster(hosts, 120);
    await survivor.writer.more(20, 240);
    await stopWork(survivor);
    for (const { host, volume, writer } of lost) {
      await attachSr([host], sr);
      const disk = await activate(host, volume);
      await checkBlocks(host, disk.device, writer);
      await disk.deactivate();
    }
    return `${survivor.host.name} goes on after ${longestGap(survivor.writer).toFixed(0)} s, the others were reset; all acknowledged blocks are there`;
  });
}
