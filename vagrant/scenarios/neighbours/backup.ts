/** xapi plugs a disk into dom0 for a backup, while guests run. */
import { strict as assert } from 'node:assert';
import { tool } from '../../lab/tool.ts';
import type { Stage } from '../scenario.ts';
import { readDigest, type Written, writeData } from '../support/data.ts';
import type { Host } from '../support/host.ts';
import type { Volume } from '../support/smapi.ts';
import { activate, type Sr } from '../support/sr.ts';
import { createVolume } from '../support/temporary-sr.ts';

/** xapi loads the module with this many devices. */
const devicesOfXapi = 24;

const loaders = {
  'the plugin': 'true',
  xapi: `modprobe nbd nbds_max=${devicesOfXapi}`,
};

/** The SR has qcow2 disks, and is attached on the first host. */
export async function backUpBesideGuests({ host, step }: Stage, sr: Sr): Promise<void> {
  const dom0 = host(1);
  const running = await createVolume(dom0, sr, 'of a running guest', 16);
  const saved = await createVolume(dom0, sr, 'to back up', 16);
  const disk = await activate(dom0, saved, '1');
  const written = await writeData(dom0, disk.device, 1).finally(disk.deactivate);

  for (const [loader, command] of Object.entries(loaders)) {
    await step(`backups beside a guest, after ${loader} has loaded nbd`, async () => {
      await dom0.sh(`udevadm settle; modprobe -r nbd; ${command}`, [], { timeout: 240_000 });
      const guest = await activate(dom0, running, '2');
      return await backUp(dom0, saved, written).finally(guest.deactivate);
    });
  }
}

async function backUp(dom0: Host, volume: Volume, written: Written): Promise<string> {
  const disk = { uri: volume.uri[0] ?? '', domain: 'u0_vbd_0_xvda' };
  const options = { scheme: 'qcow2+file' };
  const ofGuests = await connectedDevices(dom0);
  const devices: string[] = [];
  const { implementations } = await dom0.call('Datapath.attach', disk, options);
  try {
    await dom0.call('Datapath.activate_readonly', disk, options);
    const withPlug = await connectedDevices(dom0);
    const uri = implementations.find(([tag]) => tag === 'Nbd')?.[1].uri ?? '';
    const [, socket, name] = /^nbd:unix:(.*):exportname=(.*)$/.exec(uri) ?? [];
    assert(socket !== undefined && name !== undefined, `no NBD server in ${JSON.stringify(implementations)}`);
    while (devices.length < devicesOfXapi) {
      const { exitCode, stdout, stderr } = await dom0.exec([tool('fake-xapi-nbd'), 'connect', socket, name], {
        expect: 'any',
      });
      assert(exitCode === 0, `xapi gets only ${devices.length} devices. ${stderr.trim()}`);
      devices.push(stdout.trim());
    }
    assert.equal(await readDigest(dom0, devices.at(-1) ?? '', written.mebibytes), written.sha256);
    assert.deepEqual(withPlug, ofGuests, 'the disk for dom0 has taken a device that nothing uses');
    return `xapi gets ${devices.length} devices, and reads the disk's data; the guest has ${ofGuests.join(' ')}`;
  } finally {
    await dom0.sh(`for device; do ${tool('fake-xapi-nbd')} disconnect "$device"; done`, devices, {
      timeout: 240_000,
    });
    await dom0.call('Datapath.deactivate', disk, options);
    await dom0.call('Datapath.detach', disk, options);
  }
}

async function connectedDevices(dom0: Host): Promise<readonly string[]> {
  return (await dom0.sh('shopt -s nullglob; echo /sys/block/nbd*/pid')).match(/nbd\d+/g) ?? [];
}
