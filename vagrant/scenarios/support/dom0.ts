import { startWithXen } from '../../lab/xen.ts';
import type { Stage } from '../scenario.ts';
import { stopCluster } from './cluster.ts';
import type { Host } from './host.ts';

/** Restarts a host with Xen below it, until the scenario ends. */
export async function becomeDom0({ step, afterwards }: Stage, dom0: Host, processors = 1): Promise<void> {
  await step(`${dom0.name} starts with Xen`, async () => {
    const { machine } = dom0;
    await leaveCluster(dom0);
    await machine.powerCut();
    const { undo } = await startWithXen(machine, processors);
    afterwards(async () => {
      if (await machine.hasPower()) {
        await leaveCluster(dom0).catch(() => {});
        await machine.powerCut();
      }
      await undo();
      await machine.start();
    });
    const version = await dom0.sh('xl info | grep -E "^(xen_version|nr_cpus|total_memory|free_memory)"');
    return version.trim().replaceAll(/\s*\n/g, ', ').replaceAll(/ +: /g, ' ');
  });
}

/** Others would fence a member that loses its power, and one that starts with Xen is late for a cluster at first. */
async function leaveCluster(host: Host): Promise<void> {
  await stopCluster(host);
  await host.exec(['systemctl', 'disable', '--quiet', 'corosync', 'dlm'], { expect: 'any' });
}
