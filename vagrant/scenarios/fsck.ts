import { strict as assert } from 'node:assert';
import type { LunName } from '../lab/target.ts';
import { tool } from '../lab/tool.ts';
import type { Scenario } from './scenario.ts';
import { formCluster } from './support/cluster.ts';
import { eventually } from './support/eventually.ts';
import { commandDies, fsckFaultPoints, putFaultPoints } from './support/fault-points.ts';
import type { Host } from './support/host.ts';
import { attachAfterBoot, attachSr, detachSr } from './support/sr.ts';
import { temporarySr } from './support/temporary-sr.ts';
import { checkWork, startWork, stopWork } from './support/work.ts';

const lun: LunName = { target: 'pool', number: 1 };

export const fsck: Scenario = {
  name: 'fsck',
  title: 'damaged metadata makes gfs2 withdraw',
  proves:
    'the steps of the docs bring the SR back with its disks, wherever the repair dies; also after fsck.gfs2 was run by hand',
  hosts: 2,
  async run(stage) {
    const { hosts, host, target, step, afterwards } = stage;
    const [first, second] = [host(1), host(2)];
    await step('a cluster without a fencing device', () => formCluster(hosts, 'storage'));
    afterwards(() => formCluster(hosts, 'power'));
    const name = 'the SR of scenario fsck';
    const sr = await temporarySr(stage, first, lun, name, 'qcow2');
    const command = ['sr', 'fsck', ...Object.entries(sr.configuration).map((pair) => pair.join('='))];
    const run = async (on: Host, exitCode: number, ...flags: readonly string[]): Promise<string> => {
      const { stdout, stderr } = await on.exec(['gfs2-sr', ...command, ...flags], {
        expect: [exitCode],
        timeout: 600_000,
      });
      return `${stdout}${stderr}`;
    };
    const refusal = async (on: Host): Promise<unknown> =>
      (await on.refusal('SR.attach', { configuration: sr.configuration })).params[0];
    const victim = `${first.mountPoint(sr.uuid)}/victim`;
    await attachSr([first], sr);
    const work = await startWork(first, sr);
    await work.writer.more(10, 120);
    await stopWork(work);
    await step(`an inode is overwritten, and ${second.name} withdraws`, async () => {
      const block = await first.sh('touch "$1"; stat -c %i "$1"', [victim]);
      await detachSr([first], sr);
      await target.runOn(
        lun,
        ['dd', 'if=/dev/urandom', 'bs=4096', 'count=1', `seek=${block.trim()}`, 'conv=fsync', 'status=none'],
        'of=',
      );
      await attachSr([second], sr);
      await second.sh('! timeout 60 stat "$1"', [victim], { timeout: 120_000 });
      await eventually('the withdraw', { within: 60 }, async () =>
        assert.match((await second.exec(['gfs2-sr'])).stdout, /withdraw.*sr fsck/s),
      );
      return 'gfs2-sr names the repair';
    });
    await step('no repair while that host has the SR', async () => {
      assert.match(await run(first, 1, '--yes'), new RegExp(`is attached on ${second.name}.*--block`));
      await run(second, 0, '--block');
      await second.machine.powerCut();
      await second.machine.start(240_000);
      await eventually('the refusal', { within: 240 }, async () =>
        assert.equal(await refusal(second), 'SRBlocked'),
      );
      return 'after --block and a reset, it cannot attach the SR';
    });
    await step('the check', async () => {
      // The target counts each flush as a write without sectors.
      const changes = async () =>
        (await target.changes([lun])).map(({ sectors, discards }) => [sectors, discards]);
      const before = await changes();
      assert.match(await run(first, 1), /needs a repair/);
      assert.deepEqual(await changes(), before);
      return 'finds the damage, and writes nothing';
    });
    await step('two repairs at once', async () => {
      const ended = await Promise.all(
        hosts
          .slice(0, 2)
          .map((each) => each.exec(['gfs2-sr', ...command, '--yes'], { expect: 'any', timeout: 900_000 })),
      );
      assert(
        ended.some(({ stderr }) => /checks the LUN/.test(stderr)),
        JSON.stringify(ended),
      );
      return `exit codes ${ended.map(({ exitCode }) => exitCode).join(' and ')}`;
    });
    await step('the repair', async () => {
      afterwards((await putFaultPoints(first)).remove);
      const points = await fsckFaultPoints();
      for (const point of points) {
        await commandDies(first, [...command, '--yes'], point);
        if (point === 'fsck.repaired') assert.equal(await refusal(second), 'SRBlocked');
      }
      assert.match(await run(first, 0, '--yes'), /The SR is in order/);
      await attachAfterBoot(second, sr);
      return `${await checkWork(second, work)} acknowledged blocks are there, also after it died at ${points.join(', ')}`;
    });
    await step('fsck.gfs2 by hand erases the label', async () => {
      await detachSr(hosts, sr);
      await target.runOn(lun, [tool('fsck.gfs2'), '-y']);
      assert.equal(await refusal(first), 'SRMissing');
      assert.match(await run(first, 0, '--yes'), /is repaired/);
      await attachSr(hosts, sr);
      assert.equal((await first.call('SR.stat', { sr: sr.uuid })).name, name);
      return `the repair writes it again, and ${await checkWork(first, work)} blocks are there`;
    });
  },
};
