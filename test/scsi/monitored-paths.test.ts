/** Which disks the monitor of a host takes for paths to a LUN. */
import { afterAll, expect, it } from 'vitest';
import { FakeSys } from '../iscsi/fake-sys.ts';

const naa = '600a098038303053453f463045727a31';
const other = '600a098038303053453f463045727a32';
const sys = new FakeSys([
  { id: 4, iqn: 'iqn.2026-11.org.example:a', address: '10.0.0.1', disks: [{ name: 'sdd', lun: 1, naa }] },
]);
sys.addDisk('1:0:0:7', { name: 'sdb', naa });
sys.addDisk('2:0:3:7', { name: 'sdc', naa, state: 'transport-offline' });
sys.addDisk('1:0:0:8', { name: 'sde', naa: other });
process.env.GFS2_SR_SYS_DIR = sys.folder;
const { kernelHost } = await import('../../cluster/monitor/kernel-host.ts');
afterAll(() => sys[Symbol.dispose]());

const namesNow = (): readonly string[] => kernelHost.pathsTo(`3${naa}`).map(({ name }) => name);

it('are all with its SCSI id, over whatever they come', () => {
  expect(namesNow().map((name) => name.split(',', 1)[0])).toEqual([
    '/dev/sdb (SCSI 1:0:0:7',
    '/dev/sdc (SCSI 2:0:3:7',
    '/dev/sdd (SCSI 4:0:0:1',
  ]);
});

it('are new ones where a disk has come back, which nobody has registered yet', () => {
  const before = namesNow();
  expect(namesNow()).toEqual(before);
  sys.addDisk('1:0:0:7', { name: 'sdb', naa });
  const after = namesNow();
  expect(after).toHaveLength(3);
  expect(after.filter((name) => before.includes(name))).toHaveLength(2);
});

it("include a disk that the LUN's multipath map uses, also if the kernel knows it by another id", () => {
  sys.addMap('dm-3', 'sr', `mpath-3${naa}`, ['sdb', 'sde']);
  expect(namesNow().join()).toContain('/dev/sde');
});
