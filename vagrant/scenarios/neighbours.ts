import { strict as assert } from 'node:assert';
import { InfrastructureError } from '../lib/index.ts';
import { backUpBesideGuests } from './neighbours/backup.ts';
import { joinThroughFirewall, lockThroughFirewall } from './neighbours/firewall.ts';
import { hideDeviceOfSr, hideGuestDisks } from './neighbours/guest-disks.ts';
import { quoteLog } from './neighbours/log.ts';
import { detachBesideScans } from './neighbours/scans.ts';
import { shareTarget } from './neighbours/shared-target.ts';
import type { Scenario, Stage } from './scenario.ts';
import { attachSr, type ImageFormat, type Sr } from './support/sr.ts';
import { temporarySr } from './support/temporary-sr.ts';

export const neighbours: Scenario = {
  name: 'neighbours',
  letter: 'z',
  title: 'the neighbours in dom0: xapi, LVM, udev, sm, the log and the firewall',
  proves:
    'xapi finds NBD devices beside running disks; LVM and udev do not look into disks of guests; an SR of sm shares the target; a scan of the LUN fails no detach; a failure quotes the log; the cluster opens its ports',
  hosts: 2,
  async run(stage) {
    const first = stage.host(1);
    const failures: string[] = [];
    // The parts do not depend on each other, so one run shows all that fail.
    const part = async (name: string, work: () => Promise<void>): Promise<void> => {
      try {
        await work();
      } catch (error) {
        if (error instanceof InfrastructureError) throw error;
        failures.push(`${name}: ${error instanceof Error ? error.message : String(error)}`);
      }
    };

    await part('the firewall, at a join', () => joinThroughFirewall(stage));
    await part('the log', () => quoteLog(stage));
    const qcow2 = await srInFolder(stage, 'qcow2');
    await part('xapi', () => backUpBesideGuests(stage, qcow2));
    await part('qcow2 disks', () => hideGuestDisks(stage, qcow2, 'qcow2'));
    const lun = { target: 'pool', number: 1 } as const;
    const raw = await temporarySr(stage, first, lun, 'the SR of scenario z');
    await part('sm', () => shareTarget(stage, raw));
    await part('scans', () => detachBesideScans(stage, raw, lun));
    await attachSr([first], raw);
    await part('raw disks', () => hideGuestDisks(stage, raw, 'raw'));
    await part("the SR's device", () => hideDeviceOfSr(stage, raw));
    await part('the firewall, under an SR', () => lockThroughFirewall(stage, raw));
    assert(failures.length === 0, failures.join('\n'));
  },
};

/** Makes and attaches an SR on the first host's own disk. That is much quicker than a second SR on a LUN. */
export async function srInFolder({ host, afterwards }: Stage, format: ImageFormat): Promise<Sr> {
  const uuid = crypto.randomUUID();
  const path = (await host(1).sh('mktemp --directory --tmpdir=/var/tmp')).trim();
  afterwards(() => host(1).exec(['rm', '-r', path]));
  const configuration = await host(1).call('SR.create', {
    uuid,
    configuration: { provider: 'path', path, 'image-format': format },
    name: 'in a folder',
    description: '',
  });
  await host(1).call('SR.attach', { configuration });
  afterwards(() => host(1).call('SR.detach', { sr: uuid }));
  return { uuid, configuration };
}
