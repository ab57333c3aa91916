/** An ext4 without barriers stands for gfs2, which this kernel may lack. The lab's scenario write-cache has the real one. */
import { execFileSync, spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { waitForSpace } from '../../datapath/preloaded/library.ts';
import { mountOf } from '../../src/mounts.ts';
import { fill } from '../support/disk.ts';
import { programFile } from '../support/installation.ts';
import { mountSmallStorage } from '../support/small-storage.ts';
import { VolumeHost } from '../support/volume-host.ts';

const fake = { GFS2_SR_FAKE_GFS2: '1' };
const rounds = 20;

function makeHost(): VolumeHost {
  const host = new VolumeHost();
  host.defer(mountSmallStorage(join(host.folder, 'ext4'), host.path, 256).unmount);
  execFileSync('mount', ['-o', 'remount,nobarrier', host.path]);
  execFileSync('rmdir', [join(host.path, 'lost+found')]);
  return host;
}

/** Counts the flushes of the device below a host's SR during some work. */
async function countFlushes({ path }: VolumeHost, work: () => unknown): Promise<number> {
  const file = `/sys/dev/block/${mountOf(path)?.device}/stat`;
  const read = (): number => Number(readFileSync(file, 'utf8').trim().split(/ +/)[15]);
  const before = read();
  await work();
  return read() - before;
}

/** Writes and flushes one block again and again, with the libraries of a disk's process. */
function overwrite({ path }: VolumeHost, environment: object, wrapper: readonly string[] = []): void {
  const image = join(path, 'disk.qcow2');
  execFileSync('qemu-img', ['create', '-q', '-f', 'qcow2', image, '4M']);
  const commands = Array.from({ length: rounds }, () => ['-c', 'write 0 4k', '-c', 'flush']).flat();
  execFileSync('env', [...wrapper, 'qemu-io', '-t', 'none', ...commands, image], {
    env: { ...process.env, ...waitForSpace(), ...environment },
    stdio: 'ignore',
  });
}

it('each flush of QEMU reaches the device below gfs2, and other filesystems pay nothing', async () => {
  using host = makeHost();
  expect(await countFlushes(host, () => overwrite(host, {}))).toBe(0);
  expect(await countFlushes(host, () => overwrite(host, fake))).toBeGreaterThanOrEqual(rounds);
});

it('a flush fails if the device cannot be flushed', () => {
  using host = makeHost();
  const hidden = ['unshare', '-m', 'sh', '-c', 'mount --bind /dev/null "$0" && exec "$@"'];
  expect(() => overwrite(host, fake, [...hidden, mountOf(host.path)?.source ?? ''])).toThrow(
    /Command failed/,
  );
});

it('a write by native I/O fails once a fake gfs2 has withdrawn, and a read does not', () => {
  using host = makeHost();
  const [image, withdraw] = [join(host.path, 'disk.raw'), join(host.folder, 'withdraw')];
  writeFileSync(image, Buffer.alloc(4096));
  const perform = (command: string, state: string): string => {
    writeFileSync(withdraw, state);
    return spawnSync('qemu-io', ['-f', 'raw', '-t', 'none', '-i', 'native', '-c', command, image], {
      env: { ...process.env, ...waitForSpace(), GFS2_SR_WITHDRAW: withdraw },
      encoding: 'utf8',
    }).stdout;
  };
  expect(perform('write 0 4k', '0\n')).toMatch(/^wrote 4096/);
  expect(perform('write 0 4k', '1\n')).toMatch(/^write failed: Input\/output error/);
  expect(perform('read 0 4k', '1\n')).toMatch(/^read 4096/);
});

it('a change of the catalog reaches the device', async () => {
  using host = makeHost();
  const sr = await host.makeSr();
  const { key } = await host.makeVolume();
  const rename = (...variables: readonly string[]): Promise<number> =>
    countFlushes(host, () =>
      host.call('Volume.set_name', { sr, key, new_name: crypto.randomUUID() }, ['env', ...variables]),
    );
  expect(await rename()).toBe(0);
  expect(await rename('GFS2_SR_FAKE_GFS2=1')).toBeGreaterThan(0);
});

it('the program that merges images flushes the device itself', async () => {
  using host = makeHost();
  const sr = await host.makeSr({ 'image-format': 'qcow2' });
  const { key } = await host.makeVolume();
  const snapshot = await host.call('Volume.snapshot', { sr, key });
  fill(await host.call('Volume.stat', { sr, key }), 7, 0, 4096);
  await host.call('Volume.destroy', { sr, key: snapshot.key });
  const trace = join(host.folder, 'trace');
  const calls = ['-f', '-y', '--decode-pids=comm', '-e', 'trace=fdatasync', '-o', trace];
  execFileSync('strace', [...calls, programFile('gfs2-sr'), 'gc', 'run', sr], {
    env: { ...process.env, ...host.environment, ...fake },
  });
  expect(readFileSync(trace, 'utf8')).toMatch(/<qemu-img> +fdatasync\(\d+<\/dev\/loop/);
});
