import { strict as assert } from 'node:assert';
import { copyPackage, installPackage } from '../lab/hosts.ts';
import { buildRelease } from '../lab/release.ts';
import type { Scenario } from './scenario.ts';
import { startBusyPool } from './support/busy-pool.ts';
import { checkCorosyncPriorities, stopCluster } from './support/cluster.ts';
import { becomesHealthy } from './support/health.ts';
import type { Host } from './support/host.ts';
import { loseHost, powerCut } from './support/lose-host.ts';
import { outlive } from './support/network-gap.ts';
import { checkWork, startWork, stopWork, type Working } from './support/work.ts';
import { longestGap } from './support/writer.ts';

/** The last release without heartbeats on the LUN. */
const release = '4b1717b';
/** Its admins have opened this port by hand. */
const dlmRule = '-A INPUT -p sctp --dport 21064 -j ACCEPT';

export const rollingUpgrade: Scenario = {
  name: 'rolling-upgrade',
  title: `a pool with ${release} is upgraded host by host, with a power cut in the middle`,
  proves:
    'running disks continue, an upgraded host fences an old one, and the old SR then outlives a gap in the network without a reboot',
  hosts: 2,
  async run(stage) {
    const { hosts, host, step, afterwards } = stage;
    afterwards(() => Promise.all(hosts.map(removeRule)));
    await step(`all hosts get ${release}`, async () => {
      await copyPackage(await buildRelease(release));
      await Promise.all(hosts.map(reinstall)).finally(() => copyPackage());
      return await versionOf(host(1));
    });
    const { sr, working: old } = await startBusyPool(stage);
    const working = [...old];
    afterwards(() => Promise.allSettled(working.map(stopWork)));
    const upgrade = (work: Working) => step(`${work.host.name} is upgraded`, () => upgradeBelow(work));
    const last = working.pop() as Working;
    for (const work of working) await upgrade(work);
    await stopWork(last);
    await loseHost(stage, sr, powerCut);
    const again = await startWork(last.host, sr);
    working.push(again);
    await upgrade(again);
    await step('what waits for a reboot', async () => {
      await Promise.all(hosts.map((each) => becomesHealthy(each, sr)));
      const status = await host(1).sh('gfs2-sr cluster status', [], { timeout: 240_000 });
      return (
        /The cluster waits only [^.]* reboot of [^.]*/.exec(status.replaceAll(/\s+/g, ' '))?.[0] ??
        assert.fail(status)
      );
    });
    const gap = { what: 'the cluster network', hosts, networks: ['lab-cluster'] } as const;
    await step(`30 s without ${gap.what}`, () => outlive(stage, sr, working, gap, 30));
    await step('all that was written', async () => {
      await Promise.all(working.map(stopWork));
      let blocks = 0;
      for (const work of [last, ...working]) blocks += await checkWork(host(1), work);
      return `${blocks} acknowledged blocks are there`;
    });
  },
};

async function reinstall(host: Host): Promise<void> {
  await stopCluster(host);
  await host.exec(['dpkg', '--purge', 'gfs2-iscsi-sr'], { timeout: 180_000 });
  await installPackage(host.machine);
  await host.sh('sed -i "/^-A INPUT -j/i $1" /etc/sysconfig/iptables; sync', [dlmRule]);
  // The kernel must forget the settings of the newer version.
  await host.machine.powerCut();
  await host.machine.start();
}

async function removeRule(host: Host): Promise<void> {
  await host.sh('sed -i "/^$1$/d" /etc/sysconfig/iptables; systemctl restart iptables', [dlmRule]);
}

async function upgradeBelow({ host, writer }: Working): Promise<string> {
  const [before, flushes] = [await versionOf(host), writer.acknowledgements.length];
  await installPackage(host.machine);
  await writer.more(20, 120);
  await checkCorosyncPriorities(host);
  const after = await versionOf(host);
  assert.notEqual(after, before);
  return `${after}; its disk paused for ${longestGap(writer, flushes).toFixed(1)} s`;
}

async function versionOf(host: Host): Promise<string> {
  return (await host.sh('gfs2-sr --version')).split('\n')[0] ?? '';
}
