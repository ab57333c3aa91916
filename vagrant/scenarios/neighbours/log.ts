/** A service fails on a host whose journal is empty. */
import { strict as assert } from 'node:assert';
import type { Stage } from '../scenario.ts';
import { clusterStatus, startCluster, stopCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';

const key = '/etc/corosync/authkey';

/** No SR is attached. */
export async function quoteLog({ host, step }: Stage): Promise<void> {
  const dom0 = host(1);
  await step(`corosync does not start on ${dom0.name}, because its key is cut short`, async () => {
    await stopCluster(dom0);
    await dom0.sh('cp -p "$1" "$1.whole"; truncate --size=7 "$1"', [key]);
    try {
      const { stderr } = await dom0.exec(['gfs2-sr', 'cluster', 'start'], { timeout: 180_000, expect: [1] });
      const cause = `Could only read 56 bits of minimum 1024 bits from ${key}`;
      assert(stderr.includes(cause), `the error does not quote corosync: ${stderr}`);
      assert(stderr.includes('/var/log/daemon.log'), `the error does not name the log: ${stderr}`);
      assert(!stderr.includes('journalctl'), `the error names the empty journal: ${stderr}`);
      await dom0.exec(['grep', '-qF', cause, '/var/log/daemon.log']);
      return stderr.trim();
    } finally {
      await dom0.sh('mv "$1.whole" "$1"', [key]);
      await startCluster(dom0);
      await eventually('quorum', { within: 120 }, async () => assert((await clusterStatus(dom0)).quorate));
    }
  });
}
