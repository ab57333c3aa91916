/** `file://`: which driver serves what is told by the image's name, or by the URI. */
import { execFileSync } from 'node:child_process';
import {
  mkdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { attachLoop } from '../support/loop-devices.ts';
import { forgetBackingFormat } from '../support/qcow2-options.ts';
import { Host, useFolder } from './host.ts';

const MiB = 1024 * 1024;
const folder = useFolder();

function newHost(scheme = 'file'): Host {
  return new Host(join(folder.path, 'host'), scheme);
}

function newRaw(name: string): string {
  const file = join(folder.path, name);
  writeFileSync(file, '');
  truncateSync(file, 16 * MiB);
  return file;
}

function newQcow2(name: string): string {
  const file = join(folder.path, name);
  execFileSync('qemu-img', ['create', '-q', '-f', 'qcow2', file, '16M']);
  return file;
}

describe('a file URI', () => {
  it('of a raw image is a block device that has what the file has', async () => {
    const host = newHost();
    mkdirSync(join(folder.path, 'a b'));
    const file = newRaw('a b/disk');
    const uri = `file://${file.replace(' ', '%20')}`;
    await host.call('Datapath.open', { uri, persistent: true });
    const device = await host.device(uri, '5');
    await host.call('Datapath.activate', { uri, domain: '5' });
    execFileSync('dd', [`of=${device}`, 'conv=notrunc', 'status=none'], { input: 'written by a guest' });
    await host.call('Datapath.deactivate', { uri, domain: '5' });
    await host.call('Datapath.detach', { uri, domain: '5' });
    await host.call('Datapath.close', { uri });
    expect(readFileSync(file).subarray(0, 18).toString()).toBe('written by a guest');
  });

  it('of a block device is that device, also when it is gone', async () => {
    const host = newHost();
    const device = attachLoop(newRaw('lun'));
    const uri = `file://${device}`;
    let isThere = true;
    const unplug = () => {
      if (isThere) execFileSync('losetup', ['--detach', device]);
      isThere = false;
    };
    folder.undo.push(unplug);
    await host.call('Datapath.activate', { uri, domain: '5' });
    expect(realpathSync(await host.device(uri, '5'))).toBe(device);
    unplug();
    await host.call('Datapath.detach', { uri, domain: '5' });
  });

  it('of a qcow2 image names the same disk as the URI with the format', async () => {
    const host = newHost();
    const file = newQcow2('disk.qcow2');
    const uri = `file://${file}`;
    await host.call('Datapath.activate', { uri, domain: '5' });
    execFileSync('qemu-io', ['-f', 'raw', '-c', 'write -P 7 0 64k', await host.socket(uri, '5')]);
    const other = newHost('qcow2+file');
    const same = `qcow2+file://${file}`;
    const { params } = await other.failure('Datapath.activate', { uri: same, domain: '6' });
    expect(params[1]).toContain('is active read-write for domain 5');
    await other.call('Datapath.deactivate', { uri: same, domain: '5' });
    expect(
      execFileSync('qemu-io', ['-r', '-c', 'read -P 7 0 64k', file], { encoding: 'utf8' }),
    ).not.toContain('failed');
  });

  it('of an image that others made runs with all its data, also behind a link', async () => {
    const host = newHost();
    const folders = [join(folder.path, 'big'), join(folder.path, 'links')];
    for (const each of folders) mkdirSync(each);
    const [big = '', links = ''] = folders;
    const text = join(folder.path, 'text');
    writeFileSync(text, Buffer.alloc(MiB, 7));
    const convert = ['convert', '-f', 'raw', '-O', 'qcow2', '-c', '-o', 'compression_type=zstd'];
    execFileSync('qemu-img', [...convert, text, join(big, 'base.qcow2')]);
    const old = ['create', '-q', '-f', 'qcow2', '-o', 'compat=0.10', '-u', '-b'];
    const disk = join(big, 'disk.qcow2');
    execFileSync('qemu-img', [...old, join(big, 'base.qcow2'), '-F', 'qcow2', disk, '1M']);
    forgetBackingFormat(disk);
    execFileSync('qemu-img', ['snapshot', '-c', 'before', disk]);
    renameSync(join(big, 'base.qcow2'), join(folder.path, 'moved'));
    symlinkSync('../moved', join(big, 'base.qcow2'));
    const linkedFolder = `${big} linked`;
    symlinkSync(big, linkedFolder);
    // The image names its parent by the folder's own name.
    const byFolder = `file://${encodeURI(linkedFolder)}/disk.qcow2`;
    await host.call('Datapath.activate_readonly', { uri: byFolder, domain: '4' });
    await host.call('Datapath.detach', { uri: byFolder, domain: '4' });
    const link = join(links, 'link.qcow2');
    symlinkSync(disk, link);
    const uri = `file://${link}`;
    await host.call('Datapath.activate', { uri, domain: '5' });
    const read = ['-f', 'raw', '-r', '-c', 'read -P 7 0 1M', await host.socket(uri, '5')];
    expect(execFileSync('qemu-io', read, { encoding: 'utf8' })).not.toContain('failed');
    await host.call('Datapath.detach', { uri, domain: '5' });
    expect(await host.call('Plugin.diagnostics', {})).not.toContain(disk);
  });

  it('of a qcow2 image is copied while it runs, like the disk that it is', async () => {
    const host = newHost();
    const image = newQcow2('to.qcow2');
    const [from, to] = [`file://${newQcow2('from.qcow2')}`, `file://${image}`];
    for (const uri of [from, to]) await host.call('Datapath.activate', { uri, domain: '5' });
    execFileSync('qemu-io', ['-f', 'raw', '-c', 'write -P 7 0 64k', await host.socket(from, '5')]);
    const remote = await host.socket(to, '5');
    await host.untilOver(await host.call('Data.mirror', { uri: from, domain: '5', remote }));
    for (const uri of [from, to]) await host.call('Datapath.deactivate', { uri, domain: '5' });
    const read = execFileSync('qemu-io', ['-r', '-c', 'read -P 7 0 64k', image]);
    expect(read.toString()).not.toContain('failed');
  });
});
