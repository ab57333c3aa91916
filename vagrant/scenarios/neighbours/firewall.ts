/** The admin makes a cluster, and does not touch the firewall, which rejects most of its ports. */
import { strict as assert } from 'node:assert';
import type { Stage } from '../scenario.ts';
import { clusterStatus } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import type { Host } from '../support/host.ts';
import { admin, beginCluster, clusterCommand, leaveCluster } from '../support/members.ts';
import { attachSr, type Sr } from '../support/sr.ts';
import { createVolume } from '../support/temporary-sr.ts';

/** The first two hosts form a cluster without a fencing device, which lasts until the scenario ends. */
export async function joinThroughFirewall({ hosts, host, step, afterwards }: Stage): Promise<void> {
  const leaveAll = async (): Promise<void> => {
    for (const each of hosts.toReversed())
      if ((await clusterStatus(each)).name !== undefined) await leaveCluster(each);
  };
  await leaveAll();
  afterwards(leaveAll);
  await step('a host joins a cluster over two networks', async () => {
    await admin(host(2), await beginCluster(host(1), ['lab-cluster', 'lab-management']));
    await eventually('both networks', { within: 120 }, async () => {
      assert.doesNotMatch(await clusterCommand(host(1), 'status'), /not connected/);
    });
    return 'both networks are connected';
  });
}

/** The SR is attached on the first host. */
export async function lockThroughFirewall({ host, step }: Stage, sr: Sr): Promise<void> {
  await step('the hosts load their saved firewall, and share an SR', async () => {
    const [ports] = await Promise.all(
      [host(1), host(2)].map(async (each) => {
        await each.exec(['systemctl', 'restart', 'iptables.service']);
        return await openPorts(each);
      }),
    );
    await attachSr([host(2)], sr);
    const { key } = await createVolume(host(2), sr, 'through the firewall', 1);
    await host(1).call('Volume.stat', { sr: sr.uuid, key });
    return `preflight finds ${ports} open; a volume of one host is there on the other`;
  });
}

/** Fails unless preflight finds all ports of the cluster open. */
async function openPorts(host: Host): Promise<string> {
  await host.sh('iptables --list-rules | grep -- "-j REJECT"');
  const { stdout } = await host.exec(['gfs2-sr', 'preflight', '--json'], { timeout: 180_000, expect: 'any' });
  const { findings } = JSON.parse(stdout) as { findings: readonly { about: string; state: string }[] };
  const ports = findings.filter(({ about }) => /^(port|firewall)/.test(about));
  assert(ports.length > 0, `preflight says nothing of the firewall: ${stdout}`);
  const closed = ports.filter(({ state }) => state !== 'fine');
  assert(closed.length === 0, `preflight on ${host.name}: ${JSON.stringify(closed)}`);
  return ports.map(({ about }) => about).join(', ');
}
