/** The same guest on the other image formats. Each replaces the SR on the LUN. */
import assert from 'node:assert/strict';
import type { Step } from '../step.ts';
import { reboot } from './life-cycle.ts';
import { snapshotAndRevert } from './snapshots.ts';

export const formats: readonly Step[] = [
  {
    name: 'vhd',
    title: 'on a vhd by tapdisk and tapback, the guest reboots, is reverted and migrates',
    async run(stage) {
      const guest = await stage.guest('vhd');
      const { host, domain } = await guest.running();
      const backEnds = await host.run(['xenstore-read', `/local/domain/${domain}/device/vbd/51712/backend`]);
      assert.match(backEnds, /\/vbd3\//, 'tapback does not serve the disk.');
      await reboot(guest);
      await snapshotAndRevert(stage, guest);
      await guest.moveTo(stage.pool.after(host));
    },
  },
  {
    name: 'raw',
    title: 'on a raw disk, the guest reboots and migrates',
    async run(stage) {
      const guest = await stage.guest('raw');
      await reboot(guest);
      await guest.moveTo(stage.pool.after((await guest.running()).host));
    },
  },
];
