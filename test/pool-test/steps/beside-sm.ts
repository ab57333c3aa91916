/** An LVMoISCSI SR of sm on another LUN of the same target. */
import assert from 'node:assert/strict';
import { Guest } from '../guest.ts';
import { prefix } from '../names.ts';
import type { Stage } from '../stage.ts';
import type { Step } from '../step.ts';
import { healthy, requireEmpty } from './install.ts';

const lacks: Step['lacks'] & {} = ({ secondLun }) =>
  secondLun === undefined ? 'needs SECOND_LUN' : undefined;

async function lvmSr(stage: Stage): Promise<string> {
  const { portals, target, secondLun = '' } = stage.options;
  await stage.sr();
  const name = `${prefix} lvm`;
  const [known] = await stage.pool.uuids('sr', { 'name-label': name });
  if (known !== undefined) {
    await stage.plug(known);
    return known;
  }
  // sm overwrites other data without a question.
  await requireEmpty(stage, secondLun);
  return await stage.pool.xe('sr-create', {
    type: 'lvmoiscsi',
    shared: 'true',
    'name-label': name,
    'device-config:target': portals.split(',')[0] ?? '',
    'device-config:targetIQN': target,
    'device-config:SCSIid': secondLun,
  });
}

export const besideSm: readonly Step[] = [
  {
    name: 'lvm-plug',
    title: 'an LVMoISCSI SR on the same target is made, unplugged and plugged under our guest',
    lacks,
    async run(stage) {
      const guest = await stage.guest();
      const lvm = await guest.undisturbed(() => lvmSr(stage));
      await guest.undisturbed(() => stage.unplug(lvm));
      await guest.undisturbed(() => stage.plug(lvm));
      await healthy(stage);
    },
  },
  {
    name: 'lvm-order',
    title: 'our SR is unplugged and plugged under a guest of that SR',
    lacks,
    async run(stage) {
      const [ours, sr] = [await stage.guest(), await stage.sr()];
      const theirs = await stage.guestOn(await lvmSr(stage), 'lvm');
      await ours.shutDown();
      await theirs.undisturbed(() => stage.unplug(sr));
      await theirs.undisturbed(() => stage.plug(sr));
      await ours.start();
    },
  },
  {
    name: 'lvm-import',
    title: "sr import copies that guest's disk, with its data",
    lacks,
    async run(stage) {
      const { pool, options } = stage;
      const [ours, sr, lvm] = [await stage.guest(), await stage.sr(), await lvmSr(stage)];
      const theirs = await stage.guestOn(lvm, 'lvm');
      const name = `${prefix} imported`;
      await pool.xe('vdi-param-set', { uuid: (await theirs.disk()).vdi, 'name-label': name });
      await theirs.shutDown();
      await ours.undisturbed(() => stage.unplug(lvm));
      await pool.entry.run(['gfs2-sr', 'sr', 'import', `VG_XenStorage-${lvm}`, '--to', sr, '--yes']);
      await pool.xe('sr-scan', { uuid: sr });
      const [vdi] = await pool.uuids('vdi', { 'sr-uuid': sr, 'name-label': name });
      assert.ok(vdi !== undefined, 'The SR has no disk of that name.');
      const copy = await Guest.create(pool, { name: 'lvm copy', pause: 250, type: options.guestType });
      await pool.xe('vbd-create', { 'vm-uuid': copy.uuid, 'vdi-uuid': vdi, device: 0 });
      copy.counts = theirs.counts;
      await copy.start();
      await stage.plug(lvm);
      await stage.removeGuests('lvm');
      await ours.undisturbed(() => stage.removeSrs('lvm'));
      await requireEmpty(stage, options.secondLun ?? '');
    },
  },
];
