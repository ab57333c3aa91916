/** A LUN whose cache the kernel has missed, with a fake /sys and a fake multipathd. The step write-cache of make pool-test has real ones. */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeEach, expect, it } from 'vitest';
import { FakeSys } from '../iscsi/fake-sys.ts';

const naa = '600a098038303053453f463045727a31';
const disks = ['sdb', 'sdc'];
const sys = new FakeSys([]);
for (const [index, name] of disks.entries()) sys.addDisk(`${index}:0:0:1`, { name, naa });
sys.addMap('dm-3', 'sr', `mpath-3${naa}`, disks);
const modeFile = (device: string): string => join(sys.folder, 'block', device, 'queue/write_cache');
const [ofArray, isDown] = [join(sys.folder, 'array'), join(sys.folder, 'down')];
/** multipathd refuses one reload, as it does while udev is late. */
const isNew = join(sys.folder, 'new');
const fakes = {
  tee: `cp "${ofArray}" "\${1%/device/rescan}/queue/write_cache"`,
  multipathd: `! rm "${isNew}" 2>/dev/null && [ ! -e "${isDown}" ] && [ "$*" = 'reload map sr' ] && cp "${modeFile('sdb')}" "${modeFile('dm-3')}"`,
};
mkdirSync(join(sys.folder, 'bin'));
for (const [name, script] of Object.entries(fakes))
  writeFileSync(join(sys.folder, 'bin', name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
process.env.GFS2_SR_SYS_DIR = sys.folder;
process.env.GFS2_SR_RUN_DIR = join(sys.folder, 'run');
process.env.PATH = `${sys.folder}/bin:${process.env.PATH}`;
const { learnWriteCache } = await import('../../scsi/disks/write-cache.ts');
const { admitPaths } = await import('../../cluster/guard/path-admission.ts');
afterAll(() => sys[Symbol.dispose]());

const devices = [...disks, 'dm-3'];
const cached = (): readonly string[] =>
  devices.filter((each) => readFileSync(modeFile(each), 'utf8') === 'write back\n');

beforeEach(() => {
  rmSync(isDown, { force: true });
  writeFileSync(ofArray, 'write back\n');
  for (const device of devices) {
    mkdirSync(join(modeFile(device), '..'), { recursive: true });
    writeFileSync(modeFile(device), 'write through\n');
  }
});

it('the paths and the map learn of the cache before a mount', async () => {
  await learnWriteCache(disks);
  expect(cached()).toEqual(devices);
});

it('a map learns of it, although multipathd refuses at first', async () => {
  writeFileSync(isNew, '');
  await learnWriteCache(disks);
  expect(cached()).toEqual(devices);
});

it('a map that keeps dropping flushes is refused, unless its LUN has no cache', async () => {
  writeFileSync(isDown, '');
  writeFileSync(ofArray, 'write through\n');
  await learnWriteCache(disks);
  writeFileSync(ofArray, 'write back\n');
  await expect(learnWriteCache(disks, { timeout: 0, every: 0 })).rejects.toThrow(/map sr drops flushes/);
});

it('a late path learns of it when it is registered', async () => {
  await learnWriteCache(['sdb']);
  expect(cached()).toEqual(['sdb', 'dm-3']);
  await admitPaths(
    `3${naa}`,
    disks.map((disk) => ({ disk, isRegistered: true })),
  );
  expect(cached()).toEqual(devices);
});
