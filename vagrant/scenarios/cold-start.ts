import type { Scenario } from './scenario.ts';
import { startBusyPool } from './support/busy-pool.ts';
import { attachAfterBoot } from './support/sr.ts';
import { createVolume } from './support/temporary-sr.ts';
import { checkWork } from './support/work.ts';

export const coldStart: Scenario = {
  name: 'cold-start',
  title: 'all hosts lose their power, and one stays off',
  proves:
    'a majority attaches the SR with nothing typed, and finds all acknowledged blocks; the last host joins later',
  hosts: 3,
  async run(stage) {
    const { hosts, host, step } = stage;
    const { sr, working } = await startBusyPool(stage);
    const [late, majority] = [host(1), hosts.slice(1)];
    await step(`no power for any host, and then for all but ${late.name}`, async () => {
      for (const { writer } of working) await writer.more(20, 120);
      await Promise.all(hosts.map(({ machine }) => machine.powerCut()));
      await Promise.all(majority.map(({ machine }) => machine.start(240_000)));
      return 'they answer';
    });
    await step('the SR on those', async () => {
      await Promise.all(majority.map((each) => attachAfterBoot(each, sr)));
      return 'attached';
    });
    await step('all that was written', async () => {
      let blocks = 0;
      for (const work of working) blocks += await checkWork(host(2), work);
      return `${blocks} acknowledged blocks are there`;
    });
    await step(`${late.name} starts`, async () => {
      await late.machine.start(240_000);
      await attachAfterBoot(late, sr);
      await createVolume(late, sr, 'made by the late host', 1);
      return 'it has the SR';
    });
  },
};
