/** `gfs2-sr sr import`: each disk of another hypervisor is imported exactly, or refused with its cause. */
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import {
  closeSync,
  copyFileSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { expect, it } from 'vitest';
import type { Volume } from '../../src/smapi/interface.ts';
import { checkConsistent } from '../support/consistency.ts';
import { read } from '../support/disk.ts';
import { long } from '../support/long.ts';
import { attachLoop } from '../support/loop-devices.ts';
import { makeVhd } from '../support/vhd-image.ts';
import { imageOf } from '../support/volume-host.ts';
import { importFrom, makeHost, volumesOf } from './import-host.ts';
import {
  addLogEntry,
  deltaExtent,
  descriptor,
  patch,
  seSparseExtent,
  setLargeSectors,
  setParent,
  withFooter,
} from './import-images.ts';

const KiB = 1 << 10;
const MiB = 1 << 20;
/** A disk with data at both ends. */
const data = Buffer.concat([randomBytes(64 * KiB), Buffer.alloc(2 * MiB - 128 * KiB), randomBytes(64 * KiB)]);
const sectors = data.length / 512;

async function makeSource() {
  const { host, folder } = await makeHost();
  const at = (name: string): string => join(folder, name);
  writeFileSync(at('../data'), data);
  const run = (tool: string, ...args: readonly string[]): unknown =>
    execFileSync(tool, args, { cwd: folder });
  return {
    host,
    folder,
    at,
    run,
    write: (name: string, content: string | Buffer): void => writeFileSync(at(name), content),
    convert(name: string, format: string, options?: string): string {
      const how = options === undefined ? [] : ['-o', options];
      run('qemu-img', 'convert', '-f', 'raw', '-O', format, ...how, '../data', name);
      return at(name);
    },
    async expectDisks(expected: Readonly<Record<string, Buffer>>): Promise<ReadonlyMap<string, Volume>> {
      const volumes = await volumesOf(host);
      expect([...volumes.keys()].sort()).toEqual(Object.keys(expected).sort());
      for (const [name, volume] of volumes)
        expect(read(volume).equals(expected[name] as Buffer), name).toBe(true);
      return volumes;
    },
    /** Expects that the import names exactly these disks as missing, each with a part of its reason. */
    async expectRefused(expected: Readonly<Record<string, string>>): Promise<void> {
      const { exitCode, stdout } = await importFrom(host, folder);
      const named = Array.from(stdout.matchAll(/^ {2}(.+?): (.*)$/gm), ([, name, why]) => [name, why]);
      const reasons = Object.entries(expected).map(([name, why]) => [name, expect.stringContaining(why)]);
      expect(Object.fromEntries(named)).toEqual(Object.fromEntries(reasons));
      expect(exitCode).toBe(1);
    },
    [Symbol.dispose]: () => host[Symbol.dispose](),
  };
}

const small = 'block_size=1M,log_size=1M';

it('imports disks by their content, exactly and thin, and leaves their files alone', async () => {
  using source = await makeSource();
  const { host, folder, at, write, convert } = source;
  renameSync(convert('first name.vmdk', 'vmdk'), at('renamed.vmdk'));
  convert('stream.vmdk', 'vmdk', 'subformat=streamOptimized');
  write('export.vmdk', withFooter(readFileSync(at('stream.vmdk'))));
  convert('split.vmdk', 'vmdk', 'subformat=twoGbMaxExtentSparse');
  convert('vmdk.raw', 'vmdk');
  convert('vhdx.vhd', 'vhdx', small);
  convert('thick.VHDX', 'vhdx', `${small},subformat=fixed`);
  convert('azure.vhd', 'vpc', 'subformat=fixed,force_size=on');
  convert('cloud.img', 'qcow2');
  write('Bücher 1-flat.vmdk', data);
  const edited = descriptor([`RW ${sectors} VMFS "Bücher 1-flat.vmdk"`]).replaceAll('\n', '\r\n');
  write('Bücher 1.vmdk', `\ufeff${edited}`);
  // The second extent starts with a header that its guest has written.
  const inner = readFileSync(at('cloud.img')).subarray(0, 64 * KiB);
  write('à-f001.vmdk', Buffer.concat([Buffer.alloc(512, 1), data]));
  write('part.raw', inner);
  const parts = [`RDONLY ${sectors} FLAT "à-f001.vmdk" 1`, 'RW 128 FLAT "part.raw" 0'];
  write('parts.vmdk', Buffer.from(descriptor(parts, { encoding: '"windows-1252"' }), 'latin1'));
  for (const name of ['Bücher 1-ctk.vmdk', 'split.vmem', 'split.vswp', 'split.VMRS']) write(name, data);
  for (const name of ['split.vmx', 'split.ovf', 'vmware.log.gz']) write(name, gzipSync('text'));
  const stamps = (): unknown => readdirSync(folder).map((name) => [name, statSync(at(name)).ctimeMs]);
  const before = stamps();

  const { exitCode, stdout } = await importFrom(host, folder);
  expect(exitCode, stdout).toBe(0);
  expect(stdout).toMatch(/^vmdk .*as a vmdk image, although its name says raw$/m);
  const names = [
    'renamed',
    'stream',
    'export',
    'split',
    'vmdk',
    'vhdx',
    'thick',
    'azure',
    'cloud',
    'Bücher 1',
  ];
  const volumes = await source.expectDisks({
    ...Object.fromEntries(names.map((name) => [name, data])),
    parts: Buffer.concat([data, inner]),
  });
  for (const [name, volume] of volumes)
    expect(Number(volume.physical_utilisation), name).toBeLessThan(512 * KiB);
  expect(stamps()).toEqual(before);
  checkConsistent(host);
});

it('imports the snapshots of ESXi, and notices a later write to an extent', async () => {
  using source = await makeSource();
  const { host, folder, at, write } = source;
  write('vm-flat.vmdk', data);
  write('vm.vmdk', descriptor([`RW ${sectors} VMFS "vm-flat.vmdk"`]));
  const on = (parent: string, parentCID: string, CID: string) => ({
    CID,
    parentCID,
    parentFileNameHint: `"${parent}"`,
  });
  write(
    'vm-1-delta.vmdk',
    deltaExtent(
      data.length,
      new Map([
        [3, 1],
        [9, 0],
        [2001, 2],
      ]),
    ),
  );
  const first = on('/vmfs/volumes/old/vm/vm.vmdk', '0000000a', '0000000b');
  write('vm-1.vmdk', descriptor([`RW ${sectors} VMFSSPARSE "vm-1-delta.vmdk"`], first));
  write(
    'vm-2-sesparse.vmdk',
    seSparseExtent(
      data.length,
      new Map([
        [2, 0],
        [3, 4],
        [300, 5],
      ]),
    ),
  );
  const second = on('vm-1.vmdk', '0000000b', '0000000c');
  write('vm-2.vmdk', descriptor([`RW ${sectors} SESPARSE "vm-2-sesparse.vmdk"`], second));
  const one = Buffer.from(data)
    .fill(1, 1536, 2048)
    .fill(0, 4608, 5120)
    .fill(2, 2001 * 512, 2002 * 512);
  const two = Buffer.from(one)
    .fill(0, 8 * KiB, 12 * KiB)
    .fill(4, 12 * KiB, 16 * KiB)
    .fill(5, 1200 * KiB, 1204 * KiB);

  const writer = openSync(at('vm-flat.vmdk'), 'r+');
  const used = await importFrom(host, folder);
  closeSync(writer);
  expect(used.stderr).toContain('vm-flat.vmdk is open in process');
  expect(await importFrom(host, folder)).toMatchObject({ exitCode: 0 });
  const volumes = await source.expectDisks({ vm: data, 'vm-1': one, 'vm-2': two });
  expect([...volumes.values()].filter((each) => each.read_write).map(({ name }) => name)).toEqual(['vm-2']);

  // The file changes, and the disk does not.
  write(
    'vm-2-sesparse.vmdk',
    seSparseExtent(
      data.length,
      new Map([
        [300, 5],
        [2, 0],
        [3, 4],
      ]),
    ),
  );
  expect(await importFrom(host, folder)).toMatchObject({ exitCode: 0 });
  write('vm-2-sesparse.vmdk', seSparseExtent(data.length, new Map([[300, 6]])));
  await source.expectRefused({ 'vm-2': 'it was written on the old SR' });
});

it('refuses extents and parents outside of the folder', async () => {
  using source = await makeSource();
  const { at, write, run, convert } = source;
  symlinkSync('../data', at('link-flat.vmdk'));
  run('mkfifo', 'pipe');
  const extents = {
    absolute: at('../data'),
    up: '../data',
    link: 'link-flat.vmdk',
    protocol: `file:${at('../data')}`,
    json: 'json:{}',
    windows: 'C:\\disks\\data',
    device: '/dev/zero',
  };
  for (const [name, extent] of Object.entries({ ...extents, pipe: 'pipe', missing: 'gone-flat.vmdk' })) {
    write(`${name}.vmdk`, descriptor([`RW ${sectors} VMFS "${extent}"`]));
  }
  convert('../base.vmdk', 'vmdk');
  run('qemu-img', 'create', '-f', 'vmdk', '-F', 'vmdk', '-b', '../base.vmdk', 'child.vmdk');
  convert('../base.qcow2', 'qcow2');
  for (const name of ['guest.raw', 'guest.img', 'other.disk'])
    run('qemu-img', 'create', '-f', 'qcow2', '-F', 'qcow2', '-b', '../base.qcow2', name);
  patch(convert('hollow.vmdk', 'vmdk'), (bytes) => bytes.fill(0, 12, 20));
  await source.expectRefused({
    ...Object.fromEntries(Object.keys(extents).map((name) => [`${name}.vmdk`, 'is outside of'])),
    'pipe.vmdk': 'is no regular file',
    'missing.vmdk': '"gone-flat.vmdk" is missing',
    'child.vmdk': 'its parent "../base.vmdk" is outside of',
    'guest.raw': 'it names other files',
    'guest.img': 'it names other files',
    'other.disk': 'is outside of',
    'hollow.vmdk': 'no valid header',
  });
  await source.expectDisks({});
});

it('refuses damaged and incomplete disks of VMware, and their older states', async () => {
  using source = await makeSource();
  const { at, write, run, convert } = source;
  const cut = (file: string, bytes: number): void => truncateSync(file, statSync(file).size - bytes);
  cut(convert('sparse.vmdk', 'vmdk'), 512);
  const stream = convert('stream.vmdk', 'vmdk', 'subformat=streamOptimized');
  write('export.vmdk', withFooter(readFileSync(stream)).subarray(0, -1024));
  truncateSync(stream, readFileSync(stream).findLastIndex((byte) => byte !== 0) - 100);
  convert('flat.vmdk', 'vmdk', 'subformat=monolithicFlat');
  cut(at('flat-flat.vmdk'), 512);
  write('delta-delta.vmdk', deltaExtent(data.length, new Map([[1, 1]])).subarray(0, -1));
  write('delta.vmdk', descriptor([`RW ${sectors} VMFSSPARSE "delta-delta.vmdk"`]));
  write(
    'se-sesparse.vmdk',
    seSparseExtent(
      data.length,
      new Map([
        [1, 1],
        [2, 2],
      ]),
    ).subarray(0, -1),
  );
  write('se.vmdk', descriptor([`RW ${sectors} SESPARSE "se-sesparse.vmdk"`]));
  write('open-sesparse.vmdk', seSparseExtent(data.length, new Map()).fill(1, 536, 537));
  write('open.vmdk', descriptor([`RW ${sectors} SESPARSE "open-sesparse.vmdk"`]));
  write('alone-flat.vmdk', readFileSync(convert('../inner', 'vhdx', small)));
  convert('lost.vmdk', 'vmdk', 'subformat=twoGbMaxExtentSparse');
  rmSync(at('lost.vmdk'));
  write('rdm.vmdk', descriptor([`RW ${sectors} VMFSRDM "rdm-rdm.vmdk"`]));
  write('secret.vmdk', descriptor([], { 'encryption.keySafe': '"key"' }));
  write('typo.vmdk', descriptor([`RW ${sectors} VMFS "a`]));
  convert('base.vmdk', 'vmdk');
  run('qemu-img', 'create', '-f', 'vmdk', '-F', 'vmdk', '-b', 'base.vmdk', 'child.vmdk');
  run('qemu-io', '-f', 'vmdk', '-c', 'write 0 512', 'base.vmdk');
  write('long-flat.vmdk', data);
  write('long.vmdk', descriptor([`RW ${sectors} VMFS "long-flat.vmdk"`]));
  write('short-delta.vmdk', deltaExtent(MiB, new Map()));
  const onLong = { parentCID: 'a', parentFileNameHint: '"long.vmdk"' };
  write('short.vmdk', descriptor(['RW 2048 VMFSSPARSE "short-delta.vmdk"'], onLong));
  convert('good.vmdk', 'vmdk', 'subformat=monolithicFlat');
  copyFileSync(at('good.vmdk'), at('good.vmdk.bak'));
  await source.expectRefused({
    sparse: 'sparse.vmdk is truncated',
    stream: 'stream.vmdk is truncated',
    delta: 'delta-delta.vmdk is truncated',
    se: 'se-sesparse.vmdk is truncated',
    'export.vmdk': 'is truncated',
    'flat.vmdk': 'flat-flat.vmdk is truncated',
    'open.vmdk': 'its journal has pending writes',
    'alone-flat.vmdk': 'Copy its descriptor',
    'lost-s001.vmdk': 'Copy its descriptor',
    'rdm.vmdk': 'Clone the disk in VMware',
    'secret.vmdk': 'it is encrypted',
    'typo.vmdk': 'invalid line',
    'child.vmdk': 'was written after the snapshot',
    'base.vmdk': 'its newer data is in child.vmdk',
    'short.vmdk': 'less data than its parent',
    'long.vmdk': 'its newer data is in short.vmdk',
    'good.vmdk.bak': 'the same extents as good.vmdk',
  });
  await source.expectDisks({ good: data });
});

it('refuses the disks of Hyper-V that it cannot import exactly, and other containers', async () => {
  using source = await makeSource();
  const { at, write, run, convert } = source;
  const vhdx = (name: string): string => convert(name, 'vhdx', small);
  vhdx('vm.vhdx');
  patch(vhdx('vm_1.avhdx'), (bytes) => setParent(bytes, 'D:\\VMs\\vm.vhdx'));
  patch(vhdx('log.vhdx'), addLogEntry);
  patch(vhdx('4k.vhdx'), setLargeSectors);
  truncateSync(vhdx('cut.vhdx'), statSync(at('cut.vhdx')).size - 512);
  for (const format of ['vdi', 'qed', 'parallels', 'qcow']) convert(`${format}.raw`, format);
  run('tar', '-cf', 'vm.ova', '-C', '..', 'data');
  write('../ova.xml', '');
  run('tar', '-cf', 'export', '-C', '..', 'ova.xml');
  write('disk.vmdk.gz', gzipSync(data));
  write('gzip.raw', gzipSync(data));
  write('unknown.img', data);
  await source.expectRefused({
    'vm_1.avhdx': 'Merge-VHD',
    'vm.vhdx': 'its newer data is in vm_1.avhdx',
    'log.vhdx': 'its log has pending writes',
    '4k.vhdx': 'sectors of 4096 bytes',
    'cut.vhdx': 'it is truncated',
    ...Object.fromEntries(
      ['vdi', 'qed', 'parallels', 'qcow'].map((each) => [`${each}.raw`, `convert -f ${each} `]),
    ),
    'vm.ova': 'tar -xf',
    export: 'xe vm-import',
    'disk.vmdk.gz': 'gunzip',
    'gzip.raw': 'gunzip',
    'unknown.img': 'rename it to .raw',
  });
  await source.expectDisks({});
});

it('keeps a disk raw if sm or a child says so, whatever its guest has written', async () => {
  using source = await makeSource();
  const { host, folder, run, convert } = source;
  const uuid = crypto.randomUUID();
  const [ofSm, base] = [`${uuid}.raw`, 'base.raw'].map((name) => readFileSync(convert(name, 'vmdk'))) as [
    Buffer,
    Buffer,
  ];
  run('qemu-img', 'create', '-f', 'qcow2', '-F', 'raw', '-b', 'base.raw', 'child.qcow2');
  const { exitCode, stdout } = await importFrom(host, folder);
  expect(exitCode).toBe(0);
  expect(stdout).toContain('as a raw disk, although its content looks like a vmdk image');
  await source.expectDisks({ [uuid]: ofSm, base, child: base });
});

it('imports a differencing VHD on a fixed one, and qcow2 from a block device', async () => {
  using source = await makeSource();
  const { host, folder, at, convert } = source;
  const base = convert('base.vhd', 'vpc', 'subformat=fixed,force_size=on');
  const parent = { uuid: readFileSync(base).toString('hex', data.length + 68, data.length + 84), path: base };
  const child = { file: at('child.avhd'), size: data.length, uuid: crypto.randomUUID(), parent };
  makeVhd(child, new Map([[1, Buffer.alloc(512, 1)]]));
  const image = convert('../device', 'qcow2');
  truncateSync(image, 4 * MiB);
  const device = attachLoop(image, '--read-only');
  host.defer(() => void execFileSync('losetup', ['--detach', device]));
  expect((await importFrom(host, device)).stderr).toContain('make a link to it');
  symlinkSync(device, at('volume'));
  expect(await importFrom(host, folder)).toMatchObject({ exitCode: 0 });
  await source.expectDisks({ base: data, child: Buffer.from(data).fill(1, 512, 1024), volume: data });
});

it('imports disks with extents of 2 GiB, and with more than one chunk of blocks', long, async () => {
  using source = await makeSource();
  const { host, folder, at, run } = source;
  const images = {
    sparse: ['vmdk', '-o', 'subformat=twoGbMaxExtentSparse'],
    flat: ['vmdk', '-o', 'subformat=twoGbMaxExtentFlat'],
    chunks: ['vhdx', '-o', small],
  };
  truncateSync(at('../data'), 5 * 2 ** 30);
  run('qemu-io', '-f', 'raw', '-c', 'write -P 1 2047M 2M', '-c', 'write -P 2 5119M 1M', '../data');
  for (const [name, how] of Object.entries(images)) {
    run('qemu-img', 'convert', '-f', 'raw', '-O', ...how, '../data', `${name}.${how[0]}`);
  }
  mkdirSync(at('sparse.vmdk.lck'));
  expect(await importFrom(host, folder)).toMatchObject({ exitCode: 0 });
  const volumes = await volumesOf(host);
  expect([...volumes.keys()].sort()).toEqual(Object.keys(images).sort());
  for (const volume of volumes.values()) {
    run('qemu-img', 'compare', '-f', 'raw', '-F', 'qcow2', '../data', imageOf(volume));
    expect(Number(volume.physical_utilisation)).toBeLessThan(5 * MiB);
  }
});
