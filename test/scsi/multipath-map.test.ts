import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, assert, describe, expect, it, onTestFinished } from 'vitest';
import { FakeSys } from '../iscsi/fake-sys.ts';

const sys = new FakeSys([]);
const [udev, programs] = [join(sys.folder, 'udev'), join(sys.folder, 'bin')];
for (const folder of [udev, programs]) mkdirSync(folder);
// These fakes do nothing: each test makes its map.
for (const name of ['multipath', 'multipathd'])
  writeFileSync(join(programs, name), '#!/bin/sh\n', { mode: 0o755 });
writeFileSync(join(programs, 'dmsetup'), '#!/bin/sh\necho 0 8 multipath 1 queue_if_no_path\n', {
  mode: 0o755,
});
process.env.PATH = `${programs}:${process.env.PATH}`;
process.env.GFS2_SR_SYS_DIR = sys.folder;
process.env.GFS2_SR_UDEV_DIR = udev;
const { flushMap, mapOf, multipathDevice, waitForMap } = await import('../../scsi/disks/multipath.ts');
afterAll(() => sys[Symbol.dispose]());

/** Longer than a test may take. */
const hour = 3_600_000;
let luns = 0;

/** A new LUN with two paths that udev has not examined. */
function addLun() {
  const lun = ++luns;
  const naa = `60014054ec6ff55d62f5073eff873a8${lun}`;
  const disks = ['a', 'b'].map((letter) => `sd${letter}${String.fromCharCode(96 + lun)}`);
  for (const [path, name] of disks.entries())
    sys.addDisk(`${path}:0:0:${lun}`, { name, naa, number: `${65 + path}:${lun * 16}` });
  return {
    id: `3${naa}`,
    disks,
    paths: disks.map((name) => ({ device: `/dev/${name}` })),
    examine: (path: number) => writeFileSync(join(udev, `b${65 + path}:${lun * 16}`), ''),
    addMap: () => sys.addMap(`dm-${lun}`, `3${naa}`, `mpath-3${naa}`, disks),
  };
}

/** udev has events to handle, until the test ends. */
function fillQueue(): void {
  const queue = join(sys.folder, 'queue');
  writeFileSync(queue, '');
  onTestFinished(() => rmSync(queue));
}

describe('the multipath map of a LUN', () => {
  it('is found, although udev takes longer than multipathd may', async () => {
    const lun = addLun();
    const late = sleep(300).then(() => {
      lun.examine(0);
      lun.addMap();
    });
    const [map] = await Promise.all([waitForMap(lun.id, lun.paths, { udev: hour, multipathd: 0 }), late]);
    expect(map.name).toBe(lun.id);
  });

  it('is found, although a busy udev still has the record of an earlier disk', async () => {
    const lun = addLun();
    lun.examine(0);
    fillQueue();
    const late = sleep(300).then(lun.addMap);
    const [map] = await Promise.all([waitForMap(lun.id, lun.paths, { udev: hour, multipathd: 0 }), late]);
    expect(map.name).toBe(lun.id);
  });

  it('is missing because of udev, if that stays busy', async () => {
    const lun = addLun();
    lun.examine(0);
    fillQueue();
    await expect(waitForMap(lun.id, lun.paths, { udev: 0, multipathd: 0 })).rejects.toThrow('udevadm settle');
  });

  it('needs no udev if it exists', async () => {
    const lun = addLun();
    lun.addMap();
    expect((await waitForMap(lun.id, lun.paths, { udev: hour, multipathd: hour })).name).toBe(lun.id);
  });

  it("is used by the kernel's node, because udev's link can be late", async () => {
    const lun = addLun();
    lun.addMap();
    expect(await multipathDevice(lun.id, [])).toBe(`/dev/dm-${luns}`);
  });

  it('is missing because of udev, if that examines no disk', async () => {
    const lun = addLun();
    await expect(waitForMap(lun.id, lun.paths, { udev: 0, multipathd: 0 })).rejects.toThrow(
      `udev has not examined its disks (${lun.disks.join(', ')})`,
    );
  });

  it('is missing because of multipathd, if udev has examined one of the disks', async () => {
    const lun = addLun();
    lun.examine(1);
    await expect(waitForMap(lun.id, lun.paths, { udev: hour, multipathd: 0 })).rejects.toThrow(
      `"multipath -v3 /dev/${lun.disks[1]}"`,
    );
  });
});

describe('the removal of a multipath map', () => {
  /** A map that the fake `multipath -f` refuses at its first calls, as the real one refuses an open map. */
  function addOpenMap(refusals: number) {
    const lun = addLun();
    lun.addMap();
    const map = mapOf(lun.id);
    assert(map !== undefined);
    const calls = join(sys.folder, `calls-${lun.id}`);
    const fake = join(programs, 'multipath');
    writeFileSync(
      fake,
      `#!/bin/sh
      echo >>${calls}
      [ $(wc -l <${calls}) -gt ${refusals} ] || { echo "$2: map in use" >&2; exit 1; }
      rm -r ${sys.folder}/block/${map.device}`,
    );
    onTestFinished(() => writeFileSync(fake, '#!/bin/sh\n'));
    return { id: lun.id, map };
  }

  it('succeeds, although udev has it open at first', async () => {
    const { id, map } = addOpenMap(2);
    await flushMap(map);
    expect(mapOf(id)).toBeUndefined();
  });

  it("fails with multipath's reason if it stays open", async () => {
    const { id, map } = addOpenMap(1_000_000);
    await expect(flushMap(map, { timeout: 50, atFirst: 1, every: 1 })).rejects.toThrow(
      `cannot be removed (${id}: map in use)`,
    );
  });
});
