import { strict as assert } from 'node:assert';
import type { LunName } from '../lab/target.ts';
import type { Scenario } from './scenario.ts';
import { formCluster } from './support/cluster.ts';
import { eventually } from './support/eventually.ts';
import { attachSr, lunConfig } from './support/sr.ts';
import { temporarySr } from './support/temporary-sr.ts';

const lun: LunName = { target: 'pool', number: 2 };

export const validate: Scenario = {
  name: 'validate',
  title: 'gfs2-sr pool validate tests the hosts and the array',
  proves:
    'it passes on an empty LUN, cleans up also if it is killed, finds a wrong MTU, and only reads an SR',
  hosts: 2,
  async run(stage) {
    const { hosts, host, target, step, afterwards } = stage;
    const [first, second] = [host(1), host(2)];
    await step('a cluster without a fencing device', () => formCluster(hosts, 'storage'));
    afterwards(() => formCluster(hosts, 'power'));
    await target.erase(lun);
    const command = [
      'gfs2-sr',
      'pool',
      'validate',
      ...Object.entries(await lunConfig(target, lun)).map((pair) => pair.join('=')),
    ];
    const run = async (exitCode: number): Promise<string> => {
      const ended = await first.exec(command, { expect: 'any', timeout: 600_000 });
      assert.equal(ended.exitCode, exitCode, `${ended.stdout}${ended.stderr}`);
      return ended.stdout;
    };
    const isClean = async (): Promise<void> => {
      for (const each of hosts) assert.deepEqual(await each.sessions(), []);
      const keys = `/sys/kernel/config/target/core/*/${lun.target}-${lun.number}/pr/res_pr_registered_i_pts`;
      assert.match((await stage.vagrant.machine('target').exec(['sh', '-c', `cat ${keys}`])).stdout, /None/);
    };
    await step('an empty LUN', async () => {
      const printed = await run(0);
      assert.match(printed, /^passed {2}fence: Each host has fenced/m);
      assert.match(printed, /^passed {2}reconnect: /m);
      await isClean();
      return `\n${printed}`;
    });
    await step('the command is killed while the hosts are registered', async () => {
      const script =
        'setsid "$@" >/tmp/validate 2>&1 & until grep -q -e shared-data -e clean-up /tmp/validate; do sleep 0.2; done; kill -KILL -$!';
      await first.exec(['bash', '-c', script, 'bash', ...command], { timeout: 600_000 });
      await eventually('the clean-up', { within: 180 }, isClean);
      return 'no session and no registration is left';
    });
    await step('a wrong MTU', async () => {
      await using undo = new AsyncDisposableStack();
      const card = (await second.sh('ip -o address show to 10.90.2.0/24 | cut -d " " -f 2')).trim();
      undo.defer(async () => void (await second.exec(['ip', 'link', 'set', card, 'mtu', '1500'])));
      await second.exec(['ip', 'link', 'set', card, 'mtu', '9000']);
      const [line] =
        /^failed {2}storage-network: host2 has the MTU 9000 .*/m.exec(await run(1)) ??
        assert.fail('the MTU was not found');
      return line;
    });
    const sr = await temporarySr(stage, first, lun, 'the SR of scenario validate', 'qcow2');
    await attachSr(hosts, sr);
    await step('an SR', async () => {
      const printed = await run(0);
      assert.match(printed, /^warning lun: The LUN carries SR .*latency/ms);
      assert.doesNotMatch(printed, /fence:|registrations:/);
      for (const each of hosts)
        assert.equal((await each.call('SR.stat', { sr: sr.uuid })).health[0], 'Healthy');
      return 'it is only read, and stays healthy';
    });
  },
};
