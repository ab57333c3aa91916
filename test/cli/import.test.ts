/** `gfs2-sr sr import`: disks of other SRs, as their own tools make them, become volumes with the same bytes. */
import { execFileSync } from 'node:child_process';
import {
  closeSync,
  existsSync,
  mkdirSync,
  openSync,
  readFileSync,
  rmSync,
  symlinkSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';
import type { Volume } from '../../src/smapi/interface.ts';
import { serveFakePool } from '../pool/fake-pool.ts';
import { checkConsistent } from '../support/consistency.ts';
import { read } from '../support/disk.ts';
import { long } from '../support/long.ts';
import { forgetBackingFormat } from '../support/qcow2-options.ts';
import { mountSmallStorage } from '../support/small-storage.ts';
import { fillVhd, hasBlktap, needsBlktap, readVhd } from '../support/vhd.ts';
import { makeVhd } from '../support/vhd-image.ts';
import { VolumeHost } from '../support/volume-host.ts';
import { makeVolumeGroup } from './fake-volume-group.ts';
import { importFrom, makeHost, volumesOf } from './import-host.ts';

const MiB = 1 << 20;

function qemuIo(image: string, ...commands: readonly string[]): void {
  execFileSync('qemu-io', ['-f', 'qcow2', ...commands.flatMap((each) => ['-c', each]), image]);
}

/** Makes two disks on a snapshot, which is on another one, as a file SR with qcow2 has them; answers their names. */
function makeQcow2Tree(folder: string): readonly string[] {
  const names = Array.from({ length: 4 }, () => crypto.randomUUID());
  const [root = '', middle = '', disk = '', clone = ''] = names;
  const make = (name: string, parent?: string): string => {
    const backing = parent === undefined ? [] : ['-b', `${parent}.qcow2`, '-F', 'qcow2'];
    const file = join(folder, `${name}.qcow2`);
    execFileSync('qemu-img', ['create', '-q', '-f', 'qcow2', ...backing, file, '16M'], { cwd: folder });
    return file;
  };
  qemuIo(make(root), 'write -P 1 0 2M', 'write -P 2 10M 64k');
  qemuIo(make(middle, root), 'write -P 3 1M 64k', 'write -z 2M 1M');
  qemuIo(make(disk, middle), 'write -P 4 1088k 64k');
  qemuIo(make(clone, middle), 'write -P 5 15M 1M', 'write -z 0 64k');
  return names;
}

function readQcow2(file: string): Buffer {
  const copy = `${file}.copy`;
  execFileSync('qemu-img', ['convert', '-f', 'qcow2', '-O', 'raw', file, copy]);
  try {
    return readFileSync(copy);
  } finally {
    rmSync(copy);
  }
}

it('a tree in qcow2 becomes disks with their snapshots, byte for byte, and once', async () => {
  const { host, folder } = await makeHost();
  using _ = host;
  const names = makeQcow2Tree(folder);
  const [root = '', middle = '', disk = '', clone = ''] = names;

  const shown = await importFrom(host, folder, []);
  expect(shown).toMatchObject({ exitCode: 0, stderr: '' });
  expect(shown.stdout).toContain('Nothing was done');
  expect((await volumesOf(host)).size).toBe(0);

  const expected = new Map(names.map((name) => [name, readQcow2(join(folder, `${name}.qcow2`))]));
  // As an SR names parents that is mounted elsewhere.
  const parent = `/run/sr-mount/old/${middle}.qcow2`;
  const disks = [disk, clone].map((name) => join(folder, `${name}.qcow2`));
  for (const file of disks) {
    execFileSync('qemu-img', ['rebase', '-u', '-f', 'qcow2', '-b', parent, '-F', 'qcow2', file]);
  }
  expect(await importFrom(host, folder)).toMatchObject({ exitCode: 0 });
  const volumes = await volumesOf(host);
  expect([...volumes.keys()].sort()).toEqual(names.toSorted());
  for (const [name, volume] of volumes) {
    expect(read(volume).equals(expected.get(name) as Buffer), name).toBe(true);
  }
  const isWritten = (name: string): boolean | undefined => volumes.get(name)?.read_write;
  expect([root, middle, disk, clone].map(isWritten)).toEqual([false, false, true, true]);
  expect(volumes.get(root)?.keys.is_a_snapshot).toBe('true');
  expect([disk, clone].map((name) => volumes.get(name)?.key)).toContain(volumes.get(root)?.keys.snapshot_of);
  // What an image does not hold itself is not copied into it.
  expect(Number(volumes.get(disk)?.physical_utilisation)).toBeLessThan(1 * MiB);
  checkConsistent(host);

  const again = await importFrom(host, folder);
  expect(again).toMatchObject({ exitCode: 0 });
  expect(again.stdout).toContain('is there already');
  expect((await volumesOf(host)).size).toBe(names.length);
});

it('a repeated import brings what is missing, and names what was written since', async () => {
  const { host, folder } = await makeHost();
  using _ = host;
  const [root = '', middle = '', disk = '', clone = ''] = makeQcow2Tree(folder);
  expect(await importFrom(host, folder)).toMatchObject({ exitCode: 0 });
  const before = await volumesOf(host);

  const added = crypto.randomUUID();
  execFileSync(
    'qemu-img',
    ['create', '-q', '-f', 'qcow2', '-b', `${root}.qcow2`, '-F', 'qcow2', `${added}.qcow2`],
    { cwd: folder },
  );
  qemuIo(join(folder, `${added}.qcow2`), 'write -P 6 3M 64k');
  qemuIo(join(folder, `${disk}.qcow2`), 'write -P 7 0 64k');
  await host.call('Volume.destroy', { sr: host.uuid, key: before.get(clone)?.key ?? '' });

  const again = await importFrom(host, folder);
  expect(again.exitCode).toBe(1);
  const [, missing = ''] = again.stdout.split('Not on the SR');
  expect(missing).toContain(`${disk}: it was written on the old SR since it was imported`);
  expect(missing).toContain(`Keep the volume ${before.get(disk)?.key}: it may have newer data`);
  for (const name of [root, middle, clone, added]) expect(missing).not.toContain(`${name}:`);
  const volumes = await volumesOf(host);
  expect([...volumes.keys()].sort()).toEqual([root, middle, disk, clone, added].sort());
  for (const name of [clone, added]) {
    const expected = readQcow2(join(folder, `${name}.qcow2`));
    expect(read(volumes.get(name) as Volume).equals(expected), name).toBe(true);
  }
  checkConsistent(host);

  await host.call('Volume.destroy', { sr: host.uuid, key: before.get(disk)?.key ?? '' });
  expect(await importFrom(host, folder)).toMatchObject({ exitCode: 0 });
  const renewed = (await volumesOf(host)).get(disk) as Volume;
  expect(read(renewed).equals(readQcow2(join(folder, `${disk}.qcow2`)))).toBe(true);
});

describe.each([
  ['this version', []],
  ['a version without digests', ['import-source-digest']],
  ['a version without states', ['import-source-digest', 'import-source-state']],
])('a disk that %s has imported', (_name, unknownKeys) => {
  async function importDisk() {
    const { host, folder } = await makeHost();
    const [, , disk = ''] = makeQcow2Tree(folder);
    expect(await importFrom(host, folder)).toMatchObject({ exitCode: 0 });
    const volumes = await volumesOf(host);
    for (const { key } of volumes.values()) {
      for (const k of unknownKeys) await host.call('Volume.unset', { sr: host.uuid, key, k });
    }
    const source = join(folder, `${disk}.qcow2`);
    const copy = fileURLToPath(volumes.get(disk)?.uri[0]?.replace(/^\w+\+/, '') ?? '');
    return {
      source,
      touch: () => utimesSync(source, new Date(), new Date()),
      runVm: () => qemuIo(copy, 'write -P 9 0 64k'),
      again: () => importFrom(host, folder),
      [Symbol.dispose]: () => host[Symbol.dispose](),
    };
  }

  it('is there after its VM has written, and stays if the source may differ', async () => {
    using disk = await importDisk();
    disk.runVm();
    expect(await disk.again()).toMatchObject({ exitCode: 0 });
    disk.touch();
    // Only a digest can tell this from a write.
    expect(await disk.again()).toMatchObject({ exitCode: unknownKeys.length === 0 ? 0 : 1 });
    qemuIo(disk.source, 'write -P 8 1088k 4k');
    const { exitCode, stdout } = await disk.again();
    expect(exitCode).toBe(1);
    expect(stdout).toMatch(/written on the old SR since it was imported\. Keep the volume/);
    expect(stdout).not.toContain('destroy');
  });

  it('is there after the old SR has coalesced its images, and is known from then on', async () => {
    using disk = await importDisk();
    execFileSync('qemu-img', ['rebase', '-f', 'qcow2', '-b', '', disk.source]);
    expect(await disk.again()).toMatchObject({ exitCode: 0 });
    disk.runVm();
    disk.touch();
    expect(await disk.again()).toMatchObject({ exitCode: 0 });
  });
});

it('two imports at once leave each disk there once', async () => {
  const { host, folder } = await makeHost();
  using _ = host;
  const names = makeQcow2Tree(folder);
  // A plan reads the images at the same time.
  const all = await Promise.all([['--yes'], ['--yes'], []].map((words) => importFrom(host, folder, words)));
  expect(all.map(({ exitCode }) => exitCode)).toEqual([0, 0, 0]);
  const volumes = await host.call('SR.ls', { sr: host.uuid });
  expect(volumes.map(({ name }) => name).sort()).toEqual(names.toSorted());
  checkConsistent(host);
});

it('parents are the files that images name, in whatever folder', async () => {
  const { host, folder } = await makeHost();
  using _ = host;
  const beside = join(host.folder, 'beside');
  mkdirSync(beside);
  const make = (file: string, byte: number, parent?: string): void => {
    const backing = parent === undefined ? [] : ['-b', parent, '-F', 'qcow2'];
    execFileSync('qemu-img', ['create', '-q', '-f', 'qcow2', ...backing, file, '1M'], { cwd: folder });
    qemuIo(join(folder, file), `write -P ${byte} ${parent === undefined ? 0 : '64k'} 64k`);
  };
  const linked = crypto.randomUUID();
  make('base.qcow2', 1);
  make('../beside/base.qcow2', 2);
  make(`../beside/${linked}.qcow2`, 3);
  symlinkSync(join(beside, `${linked}.qcow2`), join(folder, `${linked}.qcow2`));
  make('web-absolute.qcow2', 4, join(folder, 'base.qcow2'));
  make('web-dot.qcow2', 5, './base.qcow2');
  make('web-beside.qcow2', 6, '../beside/base.qcow2');
  make('web-linked.qcow2', 7, `${linked}.qcow2`);
  expect(await importFrom(host, folder)).toMatchObject({ exitCode: 0 });
  const volumes = await volumesOf(host);
  const disks = ['web-absolute', 'web-dot', 'web-beside', 'web-linked'];
  expect([...volumes.keys()].sort()).toEqual(['base', linked, ...disks].sort());
  for (const name of disks) {
    const expected = readQcow2(join(folder, `${name}.qcow2`));
    expect(read(volumes.get(name) as Volume).equals(expected), name).toBe(true);
  }
});

it('a disk in two files is refused, and one that builds on either gets the data of that', async () => {
  const { host, folder } = await makeHost();
  using _ = host;
  const [twice, child] = [crypto.randomUUID(), crypto.randomUUID()];
  writeFileSync(join(folder, `${twice}.raw`), Buffer.alloc(MiB, 1));
  const create = ['create', '-q', '-f', 'qcow2'];
  execFileSync('qemu-img', [...create, `${twice}.qcow2`, '1M'], { cwd: folder });
  qemuIo(join(folder, `${twice}.qcow2`), 'write -P 2 0 1M');
  execFileSync('qemu-img', [...create, '-b', `${twice}.qcow2`, '-F', 'qcow2', `${child}.qcow2`], {
    cwd: folder,
  });
  const { exitCode, stdout } = await importFrom(host, folder);
  expect(exitCode).toBe(1);
  expect(stdout).toContain(`${twice}.raw: the same disk is also in ${twice}.qcow2`);
  const volumes = await volumesOf(host);
  expect([...volumes.keys()]).toEqual([child]);
  expect(read(volumes.get(child) as Volume).equals(Buffer.alloc(MiB, 2))).toBe(true);
});

it(
  'whenever it is killed, nothing half-done is a disk, and the same command does the rest',
  long,
  async () => {
    const { host, folder } = await makeHost();
    using _ = host;
    const names = makeQcow2Tree(folder);
    for (const fault of ['intent', 'made', 'copied', 'frozen', 'rows']) {
      const ended = await importFrom(host, folder, ['--yes'], { GFS2_SR_FAULT: `import.${fault}` });
      expect(ended.signal, fault).toBe('SIGKILL');
      expect((await volumesOf(host)).size, fault).toBe(fault === 'rows' ? names.length : 0);
    }
    expect(await importFrom(host, folder)).toMatchObject({ exitCode: 0 });
    const volumes = await volumesOf(host);
    expect(volumes.size).toBe(names.length);
    for (const [name, volume] of volumes) {
      expect(read(volume).equals(readQcow2(join(folder, `${name}.qcow2`))), name).toBe(true);
    }
    checkConsistent(host);
  },
);

it('what cannot be taken is named with the reason, and the rest is imported', async () => {
  const { host, folder } = await makeHost();
  using _ = host;
  const [root = '', middle = ''] = makeQcow2Tree(folder);
  rmSync(join(folder, `${root}.qcow2`));
  writeFileSync(join(folder, 'other.vmdk'), 'KDMV');
  writeFileSync(join(folder, 'empty.vhd'), '');
  writeFileSync(join(folder, 'misnamed.raw'), readFileSync(join(folder, `${middle}.qcow2`)));
  symlinkSync('link.qcow2', join(folder, 'link.qcow2'));
  symlinkSync('/dev/null', join(folder, 'device.raw'));
  const raw = crypto.randomUUID();
  writeFileSync(join(folder, `${raw}.raw`), Buffer.alloc(MiB, 'raw'));
  const { exitCode, stdout } = await importFrom(host, folder);
  expect(exitCode).toBe(1);
  expect(stdout).toMatch(new RegExp(`^${middle} .*the image ${root}, on which it builds, is missing$`, 'm'));
  expect(stdout).toMatch(/^other\.vmdk .*is truncated/m);
  expect(stdout).toMatch(/^empty\.vhd .*no VHD footer/m);
  expect(stdout).toMatch(/^misnamed\.raw .*its name says raw, and its content qcow2/m);
  expect(stdout).toMatch(/^link\.qcow2 .*it is a link to link\.qcow2, which is missing$/m);
  expect(stdout).toMatch(/^device\.raw .*no file/m);
  expect((await importFrom(host, host.path)).stderr).toContain('is an SR of this plugin');
  const volumes = await volumesOf(host);
  expect([...volumes.keys()]).toEqual([raw]);
  expect(read(volumes.get(raw) as Volume).equals(Buffer.alloc(MiB, 'raw'))).toBe(true);
});

it('images that QEMU makes are read whatever their options, and refused only by what they lack', async () => {
  const { host, folder } = await makeHost();
  using _ = host;
  const text = join(host.folder, 'text');
  writeFileSync(text, Buffer.alloc(MiB, 'text'));
  const make = (name: string, ...options: readonly string[]): string => {
    const file = join(folder, `${name}.qcow2`);
    execFileSync('qemu-img', ['convert', '-f', 'raw', '-O', 'qcow2', ...options, text, file]);
    return file;
  };
  make('old', '-o', 'compat=0.10');
  make('zstd', '-c', '-o', 'compression_type=zstd');
  make('clusters', '-o', 'cluster_size=2M');
  const inner = make('inner');
  execFileSync('qemu-img', ['snapshot', '-c', 'before', inner]);
  qemuIo(inner, 'write -P 1 0 64k');
  make('outside', '-o', `data_file=${join(folder, 'data.raw')}`);
  execFileSync(
    'qemu-img',
    ['create', '-q', '-f', 'qcow2', '-F', 'qcow2', '-b', 'zstd.qcow2', 'child.qcow2'],
    {
      cwd: folder,
    },
  );
  forgetBackingFormat(join(folder, 'child.qcow2'));

  const { exitCode, stdout } = await importFrom(host, folder);
  expect(exitCode).toBe(1);
  expect(stdout).toMatch(/^inner .*ready, in its current state, without the snapshot within its image$/m);
  expect(stdout).toContain(`keeps its data in another file (${join(folder, 'data.raw')})`);
  expect(stdout).toContain('data.raw: it has the data of outside.qcow2');
  expect(stdout).not.toContain('backup');
  const volumes = await volumesOf(host);
  expect([...volumes.keys()].sort()).toEqual(['child', 'clusters', 'inner', 'old', 'zstd']);
  for (const [name, volume] of volumes) {
    expect(read(volume).equals(readQcow2(join(folder, `${name}.qcow2`))), name).toBe(true);
  }
});

it('disks one folder deeper are found, and those of further folders named', async () => {
  const { host, folder } = await makeHost();
  using _ = host;
  mkdirSync(join(folder, '100'));
  writeFileSync(join(folder, '100', 'vm-100-disk-0.raw'), Buffer.alloc(MiB, 1));
  writeFileSync(join(folder, 'notes.txt'), 'of an admin');
  expect(await importFrom(host, folder)).toMatchObject({ exitCode: 0 });
  expect([...(await volumesOf(host)).keys()]).toEqual(['vm-100-disk-0']);
  writeFileSync(join(folder, 'own.raw'), Buffer.alloc(MiB, 1));
  const second = await importFrom(host, folder);
  expect(second.exitCode).toBe(1);
  expect(second.stdout).toContain('100: it is a folder with images, too');
  expect([...(await volumesOf(host)).keys()].sort()).toEqual(['own', 'vm-100-disk-0']);
});

it('a place without disks is no success, because it may be the wrong one', async () => {
  const { host, folder } = await makeHost();
  using _ = host;
  expect(await importFrom(host, folder)).toMatchObject({
    exitCode: 1,
    stderr: expect.stringContaining('is mounted'),
  });
  expect(await importFrom(host, folder.slice(1))).toMatchObject({
    exitCode: 1,
    stderr: expect.stringContaining('relative path'),
  });
});

it('names all that may be a disk and was not imported', async () => {
  const { host, folder } = await makeHost();
  using _ = host;
  const at = (name: string): string => join(folder, name);
  for (const name of ['1/2/3/4/5', 'plain', 'links', 'iso', '../other'])
    mkdirSync(at(name), { recursive: true });
  for (const name of ['own.raw', 'plain/disk', 'iso/debian.iso', '../other/disk.raw'])
    writeFileSync(at(name), Buffer.alloc(MiB));
  symlinkSync(at('../other'), at('links/other'));
  symlinkSync(at('../not-mounted'), at('more'));
  for (const name of ['small', 'cut.qcow2'])
    execFileSync('qemu-img', ['create', '-q', '-f', 'qcow2', at(name), '1M']);
  qemuIo(at('cut.qcow2'), 'write -P 1 0 1M');
  makeVhd(
    { file: at('short.vhd'), size: 2 * MiB, uuid: crypto.randomUUID() },
    new Map([[4000, Buffer.alloc(512, 1)]]),
  );
  for (const name of ['cut.qcow2', 'short.vhd']) truncateSync(at(name), MiB);
  const { exitCode, stdout } = await importFrom(host, folder);
  expect(exitCode).toBe(1);
  const named = Array.from(stdout.matchAll(/^ {2}(\S+): /gm), ([, name]) => name);
  expect(named.sort()).toEqual(['1/2/3/4/5', 'cut', 'links/other', 'more', 'plain', 'short']);
  expect([...(await volumesOf(host)).keys()].sort()).toEqual(['own', 'small']);
});

it('what changes on the old SR during an import is named, and comes with the next one', async () => {
  const { host, folder } = await makeHost();
  using _ = host;
  const write = (name: string, byte: number): void =>
    writeFileSync(join(folder, `${name}.raw`), Buffer.alloc(MiB, byte));
  for (const name of ['a', 'b']) write(name, 1);
  // The first copy changes the second disk, and adds a third one.
  const commands = join(host.folder, 'commands');
  mkdirSync(commands);
  const change = `printf changed > '${join(folder, 'b.raw')}'; printf new > '${join(folder, 'c.raw')}'`;
  const qemuImg = execFileSync('sh', ['-c', 'command -v qemu-img'], { encoding: 'utf8' }).trim();
  const script = `#!/bin/sh\ncase "$1" in convert) ${change} ;; esac\nexec ${qemuImg} "$@"\n`;
  writeFileSync(join(commands, 'qemu-img'), script, { mode: 0o755 });
  const first = await importFrom(host, folder, ['--yes'], { PATH: `${commands}:${process.env.PATH}` });
  expect(first.exitCode).toBe(1);
  expect(first.stdout).toMatch(/^ {2}b: .*b\.raw was written or removed since this command began/m);
  expect(first.stdout).toContain('  c: it is new on the old SR');
  expect([...(await volumesOf(host)).keys()]).toEqual(['a']);
  write('b', 2);
  write('c', 3);
  expect(await importFrom(host, folder)).toMatchObject({ exitCode: 0 });
  const volumes = await volumesOf(host);
  expect(read(volumes.get('b') as Volume).equals(Buffer.alloc(MiB, 2))).toBe(true);
  expect(read(volumes.get('c') as Volume).equals(Buffer.alloc(MiB, 3))).toBe(true);
});

it('qcow2 images of an SR on LVM come with their snapshots, and are read again to see changes', async () => {
  const { host } = await makeHost();
  using _ = host;
  const [root = '', disk = ''] = Array.from({ length: 2 }, () => crypto.randomUUID());
  using group = makeVolumeGroup(host.folder, [`QCOW2-${root}`, `QCOW2-${disk}`]);
  const [rootPath, diskPath] = [group.path(`QCOW2-${root}`), group.path(`QCOW2-${disk}`)];
  execFileSync('qemu-img', ['create', '-q', '-f', 'qcow2', rootPath, '16M']);
  qemuIo(rootPath, 'write -P 1 0 1M');
  execFileSync('qemu-img', ['create', '-q', '-f', 'qcow2', '-F', 'qcow2', '-b', rootPath, diskPath]);
  qemuIo(diskPath, 'write -P 2 64k 64k');
  const copy = join(host.folder, 'copy.raw');
  execFileSync('qemu-img', ['convert', '-f', 'qcow2', '-O', 'raw', diskPath, copy]);
  group.deactivate();

  const path = { PATH: `${group.commands}:${process.env.PATH}` };
  const killed = { ...path, GFS2_SR_FAULT: 'import.active' };
  expect((await importFrom(host, group.name, ['--yes'], killed)).signal).toBe('SIGKILL');
  expect(existsSync(diskPath)).toBe(true);
  expect(await importFrom(host, group.name, ['--yes'], path)).toMatchObject({ exitCode: 0 });
  const volumes = await volumesOf(host);
  expect([...volumes.keys()].sort()).toEqual([root, disk].sort());
  expect(read(volumes.get(disk) as Volume).equals(readFileSync(copy))).toBe(true);
  expect(existsSync(diskPath)).toBe(false);
  expect(await importFrom(host, group.name, ['--yes'], path)).toMatchObject({ exitCode: 0 });

  execFileSync(join(group.commands, 'lvchange'), ['-a', 'y']);
  // Where it has data already, which changes no table of the image.
  qemuIo(diskPath, 'write -P 3 64k 64k');
  group.deactivate();
  const changed = await importFrom(host, group.name, ['--yes'], path);
  expect(changed.exitCode).toBe(1);
  expect(changed.stdout).toContain(`${disk}: it was written on the old SR`);
});

it('refuses disks that are in use, and more than the SR has room for', async () => {
  const { host, folder } = await makeHost();
  using _ = host;
  makeQcow2Tree(folder);
  const [, , disk = ''] = makeQcow2Tree(folder);
  const open = openSync(join(folder, `${disk}.qcow2`), 'r+');
  const used = await importFrom(host, folder);
  closeSync(open);
  expect(used.exitCode).toBe(1);
  expect(used.stderr).toContain(`${disk}.qcow2 is open in process ${process.pid}`);

  const small = new VolumeHost();
  using __ = small;
  const storage = mountSmallStorage(join(small.folder, 'storage'), small.path);
  small.defer(storage.unmount);
  await small.makeSr();
  storage.leave(10);
  const full = await importFrom(small, folder);
  expect(full.exitCode).toBe(1);
  expect(full.stderr).toMatch(/The disks take .*, and the SR has .* of free space/);
  expect((await volumesOf(small)).size).toBe(0);

  // Disks go on at 183 MiB.
  storage.makeRoom();
  storage.leave(200);
  const [zeros, compressed] = [join(small.folder, 'zeros'), join(small.folder, 'compressed')];
  mkdirSync(zeros);
  writeFileSync(join(zeros, 'thick.raw'), Buffer.alloc(32 * MiB));
  mkdirSync(compressed);
  const text = join(small.folder, 'text');
  writeFileSync(text, Buffer.alloc(32 * MiB, 'text'));
  const to = join(compressed, 'text.qcow2');
  execFileSync('qemu-img', ['convert', '-c', '-f', 'raw', '-O', 'qcow2', text, to]);
  expect((await importFrom(small, compressed)).stderr).toMatch(/The disks take up to 3\d MiB/);
  expect(await importFrom(small, zeros)).toMatchObject({ exitCode: 0 });
  expect([...(await volumesOf(small)).keys()]).toEqual(['thick']);
});

it('disks keep what xapi knows of them, once their SR is unplugged', async () => {
  const { host, folder } = await makeHost();
  using _ = host;
  const [root = '', middle = '', disk = '', clone = ''] = makeQcow2Tree(folder);
  const socket = join(host.folder, 'xapi');
  await using pool = await serveFakePool(socket, []);
  const vdi = { type: 'system', is_a_snapshot: false, snapshot_of: '', snapshot_time: '', SR: 'old storage' };
  const snapshot = { ...vdi, is_a_snapshot: true, snapshot_time: '20261201T10:00:00Z' };
  pool.vdis.set(disk, { ...vdi, name_label: 'web01', name_description: 'of a shop' });
  pool.vdis.set(clone, { ...vdi, name_label: 'web02', name_description: '' });
  pool.vdis.set(root, { ...snapshot, snapshot_of: disk, name_label: 'web01 first', name_description: '' });
  pool.vdis.set(middle, { ...snapshot, snapshot_of: clone, name_label: 'web02 first', name_description: '' });
  pool.pluggedSrs.add('old storage');
  const withXapi = { GFS2_SR_XAPI_SOCKET: socket };
  const refused = await importFrom(host, folder, ['--yes'], withXapi);
  expect(refused.exitCode).toBe(1);
  expect(refused.stderr).toContain('The SR "old storage" is still plugged');

  pool.pluggedSrs.clear();
  expect(await importFrom(host, folder, ['--yes'], withXapi)).toMatchObject({ exitCode: 0 });
  const volumes = await volumesOf(host);
  expect(volumes.get('web01')).toMatchObject({
    description: 'of a shop',
    read_write: true,
    keys: { 'vdi-type': 'system' },
  });
  expect(volumes.get('web02 first')).toMatchObject({
    read_write: false,
    keys: { snapshot_of: volumes.get('web02')?.key, snapshot_time: '20261201T10:00:00Z' },
  });
});

it('VHD images on parents in any folder become disks, byte for byte', async () => {
  const { host, folder } = await makeHost();
  using _ = host;
  const size = 6 * MiB;
  const [root, middle, disk] = Array.from({ length: 3 }, () => crypto.randomUUID()) as [
    string,
    string,
    string,
  ];
  const fileOf = (uuid: string): string => join(folder, `${uuid}.vhd`);
  const content = Buffer.alloc(size);
  const contents = new Map<string, Buffer>();
  const make = (
    uuid: string,
    parent: { uuid: string; path: string } | undefined,
    ranges: number[][],
  ): void => {
    const sectors = new Map<number, Buffer>();
    for (const [from = 0, to = 0, byte = 0] of ranges) {
      for (let number = from; number < to; number++) sectors.set(number, Buffer.alloc(512, byte));
      content.fill(byte, from * 512, to * 512);
    }
    contents.set(uuid, Buffer.from(content));
    makeVhd({ file: fileOf(uuid), size, uuid, isHidden: uuid === root, ...(parent && { parent }) }, sectors);
  };
  make(root, undefined, [[0, 5000, 1]]);
  // As an SR names parents that was mounted elsewhere.
  make(middle, { uuid: root, path: `/run/sr-mount/old/${root}.vhd` }, [
    [3, 4, 2],
    [100, 111, 0],
  ]);
  make(disk, { uuid: middle, path: fileOf(middle) }, [
    [2, 3, 3],
    [9000, 12288, 4],
  ]);
  const qemus = join(folder, 'of QEMU.VHD');
  execFileSync('qemu-img', ['create', '-q', '-f', 'vpc', qemus, '16M']);
  execFileSync('qemu-io', ['-f', 'vpc', '-c', 'write -P 5 3M 1M', qemus]);

  expect(await importFrom(host, folder)).toMatchObject({ exitCode: 0 });
  const volumes = await volumesOf(host);
  expect([...volumes.keys()].sort()).toEqual([middle, disk, 'of QEMU'].sort());
  for (const uuid of [middle, disk]) {
    expect(read(volumes.get(uuid) as Volume).equals(contents.get(uuid) as Buffer), uuid).toBe(true);
  }
  const copy = read(volumes.get('of QEMU') as Volume);
  expect(copy.subarray(3 * MiB, 4 * MiB).equals(Buffer.alloc(MiB, 5))).toBe(true);

  // Without a digest, the whole chain is compared with the volume.
  await host.call('Volume.unset', {
    sr: host.uuid,
    key: volumes.get(disk)?.key ?? '',
    k: 'import-source-digest',
  });
  utimesSync(fileOf(root), new Date(), new Date());
  expect(await importFrom(host, folder)).toMatchObject({ exitCode: 0 });

  // Another image by the parent's name is not that parent.
  make(middle, { uuid: crypto.randomUUID(), path: fileOf(root) }, [[0, 1, 9]]);
  const changed = await importFrom(host, folder);
  expect(changed.exitCode).toBe(1);
  expect(changed.stdout).toContain(`builds on ${fileOf(root)}, which is another image now`);
});

describe.skipIf(!hasBlktap)(`disks in vhd${needsBlktap}`, () => {
  it('a chain becomes a disk with its snapshots, byte for byte', async () => {
    const { host, folder } = await makeHost();
    using _ = host;
    const names = Array.from({ length: 4 }, () => crypto.randomUUID());
    const [root = '', middle = '', disk = '', empty = ''] = names.map((name) => join(folder, `${name}.vhd`));
    const vhdUtil = (...args: readonly string[]): unknown => execFileSync('vhd-util', args);
    vhdUtil('create', '-n', root, '-s', '64');
    fillVhd(root, 1, 0, 8 * MiB);
    vhdUtil('snapshot', '-n', middle, '-p', root);
    // A sector alone, and zeros that hide what is below.
    fillVhd(middle, 2, 1536, 512);
    fillVhd(middle, 0, 2 * MiB, 64 << 10);
    vhdUtil('snapshot', '-n', disk, '-p', middle);
    fillVhd(disk, 3, 63 * MiB, 4096);
    vhdUtil('snapshot', '-n', empty, '-p', root);
    vhdUtil('set', '-n', root, '-f', 'hidden', '-v', '1');

    expect(await importFrom(host, folder)).toMatchObject({ exitCode: 0 });
    const volumes = await volumesOf(host);
    expect([...volumes.keys()].sort()).toEqual(names.slice(1).toSorted());
    for (const [name, volume] of volumes) {
      expect(read(volume).equals(readVhd(join(folder, `${name}.vhd`))), name).toBe(true);
    }
    // A block of a VHD has 2 MiB, of which only what was written is copied.
    expect(Number(volumes.get(names[2] ?? '')?.physical_utilisation)).toBeLessThan(MiB);
    checkConsistent(host);
  });

  it('an SR on LVM is read by its volume group, whose volumes are active only meanwhile', async () => {
    const { host } = await makeHost();
    using _ = host;
    const [root = '', disk = '', raw = ''] = Array.from({ length: 3 }, () => crypto.randomUUID());
    using group = makeVolumeGroup(host.folder, [`VHD-${root}`, `VHD-${disk}`, `LV-${raw}`]);
    const [rootPath, diskPath] = [group.path(`VHD-${root}`), group.path(`VHD-${disk}`)];
    execFileSync('vhd-util', ['create', '-n', rootPath, '-s', '16']);
    fillVhd(rootPath, 1, 0, 4 * MiB);
    execFileSync('vhd-util', ['snapshot', '-n', diskPath, '-p', rootPath]);
    fillVhd(diskPath, 2, 1536, 512);
    fillVhd(diskPath, 3, 10 * MiB, MiB);
    execFileSync('dd', ['if=/dev/urandom', `of=${group.path(`LV-${raw}`)}`, 'bs=1M', 'count=2'], {
      stdio: 'ignore',
    });
    const expected = new Map([
      [root, readVhd(rootPath)],
      [disk, readVhd(diskPath)],
      [raw, readFileSync(group.path(`LV-${raw}`))],
    ]);
    group.deactivate();

    const path = { PATH: `${group.commands}:${process.env.PATH}` };
    expect(await importFrom(host, group.name, ['--yes'], path)).toMatchObject({ exitCode: 0 });
    const volumes = await volumesOf(host);
    expect(volumes.size).toBe(expected.size);
    for (const [name, volume] of volumes)
      expect(read(volume).equals(expected.get(name) as Buffer), name).toBe(true);
    expect(volumes.get(root)?.read_write).toBe(false);
    expect(existsSync(diskPath)).toBe(false);
    checkConsistent(host);
  });
});
