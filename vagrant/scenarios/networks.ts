import { strict as assert } from 'node:assert';
import type { LunName } from '../lab/target.ts';
import { addressOf } from '../lab/topology.ts';
import type { Scenario } from './scenario.ts';
import { eventually } from './support/eventually.ts';
import type { Host } from './support/host.ts';
import { admin, beginCluster, clusterCommand, leaveCluster } from './support/members.ts';
import { attachSr } from './support/sr.ts';
import { createVolume, temporarySr } from './support/temporary-sr.ts';
import { startWork, stopWork, type Working } from './support/work.ts';
import { checkBlocks, longestGap } from './support/writer.ts';

const lun: LunName = { target: 'pool', number: 20 };
const networks = ['lab-cluster', 'lab-management'] as const;

/** The lab reaches its machines over one of them, so it is cut between the two hosts alone, by routes that lead nowhere. */
async function cutBetween(one: Host, other: Host, network: (typeof networks)[number]): Promise<void> {
  await one.exec(['ip', 'route', 'add', 'blackhole', addressOf(other.name, network)]);
  await other.exec(['ip', 'route', 'add', 'blackhole', addressOf(one.name, network)]);
}

async function healBetween(one: Host, other: Host, network: (typeof networks)[number]): Promise<void> {
  await one.exec(['ip', 'route', 'del', 'blackhole', addressOf(other.name, network)]);
  await other.exec(['ip', 'route', 'del', 'blackhole', addressOf(one.name, network)]);
}

export const twoNetworks: Scenario = {
  name: 'networks',
  letter: 'u',
  title: 'hosts with two networks lose one of them',
  proves:
    'corosync and dlm go on over the other one: disks are written, volumes are made, nobody is fenced, and the status names the network that is lost',
  hosts: 2,
  async run({ hosts, host, step, afterwards, target }) {
    const [first, second] = [host(1), host(2)];
    await Promise.all(hosts.map(leaveCluster));
    afterwards(() => Promise.all(hosts.map(leaveCluster)));
    await step('a cluster over two networks', async () => {
      await admin(second, await beginCluster(first, networks));
      return (await first.sh('grep -o "ring.*" /etc/corosync/corosync.conf')).trim().replaceAll('\n', ', ');
    });
    const sr = await temporarySr({ hosts, step, afterwards, target }, first, lun, 'the SR of scenario u');
    let working: readonly Working[] = [];
    afterwards(() => Promise.all(working.map(stopWork)));
    await step('the SR on both', async () => {
      await attachSr(hosts, sr);
      for (const each of hosts) working = [...working, await startWork(each, sr)];
      for (const { writer } of working) await writer.more(20, 120);
      return 'both write';
    });
    const boots = await Promise.all(hosts.map((each) => each.bootId()));
    for (const network of networks) {
      await step(`${second.name} loses ${network}`, async () => {
        await cutBetween(first, second, network);
        const volumes: number[] = [];
        for (let round = 0; round < 5; round += 1) {
          const begun = Date.now();
          await createVolume(first, sr, `made without ${network}`, 1);
          volumes.push((Date.now() - begun) / 1000);
          for (const { writer } of working) await writer.more(20, 120);
        }
        const status = await clusterCommand(first, 'status');
        assert.match(status, new RegExp(`link ${networks.indexOf(network)} not connected`));
        await healBetween(first, second, network);
        await eventually('both networks', { within: 120 }, async () => {
          assert.doesNotMatch(await clusterCommand(first, 'status'), /not connected/);
        });
        const gaps = working.map(({ writer }) => longestGap(writer).toFixed(1));
        return `longest gaps ${gaps.join(' and ')} s, volumes made in ${volumes.map((s) => s.toFixed(1)).join(', ')} s`;
      });
    }
    await step('all that was written', async () => {
      for (const { host: each, writer, disk } of working) {
        await writer.stop();
        await checkBlocks(each, disk.device, writer);
        await disk.deactivate();
      }
      working = [];
      assert.deepEqual(await Promise.all(hosts.map((each) => each.bootId())), boots, 'a host was reset');
      return 'is there, and nobody was reset';
    });
  },
};
