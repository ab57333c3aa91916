import { strict as assert } from 'node:assert';
import type { Scenario } from './scenario.ts';
import { startBusyPool } from './support/busy-pool.ts';
import { eventually } from './support/eventually.ts';
import { attachAfterBoot, detachSr } from './support/sr.ts';
import { createVolume } from './support/temporary-sr.ts';
import { checkWork, stopWork } from './support/work.ts';
import { longestGap } from './support/writer.ts';

export const ups: Scenario = {
  name: 'ups',
  title: 'the hosts shut down in turn, and start in another order',
  proves:
    'the remaining hosts write and get locks down to the last one, and a majority starts without the others; nothing is typed',
  hosts: 4,
  async run(stage) {
    const { host, step } = stage;
    const { sr, working } = await startBusyPool(stage);
    for (const [index, work] of working.entries()) {
      await step(`${work.host.name} shuts down`, async () => {
        await stopWork(work);
        await detachSr([work.host], sr);
        await work.host.exec(['systemd-run', '--on-active=1', 'systemctl', 'poweroff']);
        await eventually('its end', { within: 180 }, async () =>
          assert(!(await work.host.machine.hasPower())),
        );
        const left = working.slice(index + 1);
        for (const { writer } of left) await writer.more(20, 120);
        for (const other of left.slice(0, 1))
          await createVolume(other.host, sr, `after ${work.host.name}`, 1);
        return `${left.length} hosts go on; their disks paused for ${Math.max(0, ...left.map(({ writer }) => longestGap(writer))).toFixed(1)} s at most`;
      });
    }
    const majority = [host(2), host(3), host(1)];
    await step('three hosts start, but not the one that ran last', async () => {
      for (const { machine } of majority) await machine.start(240_000);
      for (const each of majority) await attachAfterBoot(each, sr);
      return 'the SR is attached';
    });
    await step('the last host starts', async () => {
      await host(4).machine.start(240_000);
      await attachAfterBoot(host(4), sr);
      let blocks = 0;
      for (const work of working) blocks += await checkWork(host(4), work);
      return `${blocks} acknowledged blocks are there`;
    });
  },
};
