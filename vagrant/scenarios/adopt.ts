import { strict as assert } from 'node:assert';
import type { LunName } from '../lab/target.ts';
import type { Scenario } from './scenario.ts';
import { adoptFaultPoints, commandDies, putFaultPoints } from './support/fault-points.ts';
import { beginCluster, leaveCluster } from './support/members.ts';
import { activate, attachSr, createSr } from './support/sr.ts';
import { removeSr } from './support/temporary-sr.ts';
import { startWork, type Working } from './support/work.ts';
import { checkBlocks, longestGap } from './support/writer.ts';

const lun: LunName = { target: 'pool', number: 2 };

export const adopt: Scenario = {
  name: 'adopt',
  letter: 's',
  title: 'an SR whose cluster is gone',
  proves:
    'another cluster cannot attach it, and cannot take it while a host of its own lives; once that is off, it takes the SR with all that was written, wherever the command that does it dies',
  hosts: 2,
  async run(stage) {
    const { host, hosts, target, step, afterwards } = stage;
    const [heir, owner] = [host(1), host(2)];
    await Promise.all(hosts.map(leaveCluster));
    afterwards(() => Promise.all(hosts.map(leaveCluster)));
    await step('a cluster of one host each', async () => {
      await Promise.all(hosts.map((each) => beginCluster(each)));
      return 'they do not know each other';
    });
    const sr = await createSr(owner, target, lun, 'the SR of scenario s');
    afterwards(() => removeSr([], heir, sr));
    const configuration = Object.entries(sr.configuration).map(([key, value]) => `${key}=${value}`);
    const adoption = ['sr', 'adopt', '--yes', ...configuration];
    let working: Working | undefined;
    await step(`${owner.name} uses it`, async () => {
      await attachSr([owner], sr);
      working = await startWork(owner, sr);
      await working.writer.more(20, 120);
      const { params } = await heir.refusal('SR.attach', { configuration: sr.configuration });
      assert.equal(params[0], 'WrongCluster');
      const { exitCode, stderr } = await heir.exec(['gfs2-sr', ...adoption], {
        expect: 'any',
        timeout: 120_000,
      });
      assert.equal(exitCode, 1);
      assert.match(stderr, /use the LUN now/);
      await working.writer.more(20, 120);
      return `${heir.name} does not get it: ${stderr.trim()}; longest gap ${longestGap(working.writer).toFixed(1)} s`;
    });
    await step(`${owner.name} loses its power, and ${heir.name} takes the SR`, async () => {
      await owner.machine.powerCut();
      afterwards(() => owner.machine.startIfOff());
      const { remove } = await putFaultPoints(heir);
      afterwards(remove);
      const points = await adoptFaultPoints();
      for (const point of points) await commandDies(heir, adoption, point);
      await heir.exec(['gfs2-sr', ...adoption], { timeout: 120_000 });
      await attachSr([heir], sr);
      return `also after it died at ${points.join(', ')}`;
    });
    await step('what was written', async () => {
      const { volume, writer } = working as Working;
      const disk = await activate(heir, volume);
      const seen = await checkBlocks(heir, disk.device, writer);
      await disk.deactivate();
      return seen;
    });
  },
};
