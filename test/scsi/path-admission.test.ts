/** Which paths multipathd may use, with a fake /sys and a fake multipathd. */
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeEach, expect, it } from 'vitest';
import { FakeSys } from '../iscsi/fake-sys.ts';

const naa = '600a098038303053453f463045727a31';
const scsiId = `3${naa}`;
const disks = ['sdb', 'sdc', 'sdd'];
const sys = new FakeSys([]);
for (const [index, name] of disks.entries()) sys.addDisk(`${index}:0:0:1`, { name, naa });
const holder = (disk: string): string => join(sys.folder, 'block', disk, 'holders/dm-3');
const isDown = join(sys.folder, 'down');
mkdirSync(join(sys.folder, 'bin'));
writeFileSync(
  join(sys.folder, 'bin/multipathd'),
  `#!/bin/sh\n[ ! -e "${isDown}" ] || exit 1\nif [ $1 = add ]; then mkdir "${holder('$3')}"; else rmdir "${holder('$3')}"; fi\n`,
  { mode: 0o755 },
);
process.env.GFS2_SR_SYS_DIR = sys.folder;
process.env.GFS2_SR_RUN_DIR = join(sys.folder, 'run');
process.env.PATH = `${sys.folder}/bin:${process.env.PATH}`;
const { admitPaths, restorePaths } = await import('../../cluster/guard/path-admission.ts');
afterAll(() => sys[Symbol.dispose]());
beforeEach(async () => {
  sys.addMap('dm-3', 'sr', `mpath-${scsiId}`, disks);
  await restorePaths(scsiId, disks);
});

const used = (): readonly string[] => disks.filter((disk) => existsSync(holder(disk)));
const admit = (...registered: readonly string[]): Promise<void> =>
  admitPaths(
    scsiId,
    disks.map((disk) => ({ disk, isRegistered: registered.includes(disk) })),
  );

it('uses a path only while it is registered, also if multipathd misses a command', async () => {
  await admit('sdb');
  expect(used()).toEqual(['sdb']);
  writeFileSync(isDown, '');
  await admit('sdb', 'sdc');
  rmSync(isDown);
  await admit('sdb', 'sdc');
  expect(used()).toEqual(['sdb', 'sdc']);
  await admit('sdd');
  expect(used()).toEqual(['sdd']);
});

it('never empties the map', async () => {
  await admit();
  expect(used()).toEqual(disks);
});

it('gives its paths back at a detach, but not one that an admin has removed', async () => {
  rmSync(holder('sdd'), { recursive: true });
  await admit('sdb', 'sdd');
  await restorePaths(scsiId, disks);
  expect(used()).toEqual(['sdb', 'sdc']);
});
