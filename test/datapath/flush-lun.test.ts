/** An ext4 without barriers stands for gfs2, which this kernel may lack. */
import { execFileSync } from 'node:child_process';
import { closeSync, mkdirSync, openSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { flushesLun, openLun } from '../../datapath/qemu/flush-lun.ts';
import { waitForSpace } from '../../datapath/wait-for-space/library.ts';
import { type Mount, mountOf } from '../../src/mounts.ts';
import { mountSmallStorage } from '../support/small-storage.ts';
import { useFolder } from './host.ts';

const folder = useFolder();
const rounds = 20;

function mountStorage(): Mount {
  const path = join(folder.path, 'storage');
  mkdirSync(path);
  folder.undo.push(mountSmallStorage(join(folder.path, 'ext4'), path, 64).unmount);
  execFileSync('mount', ['-o', 'remount,nobarrier', path]);
  execFileSync('qemu-img', ['create', '-q', '-f', 'qcow2', join(path, 'disk.qcow2'), '4M']);
  return mountOf(path) as Mount;
}

/** Writes and flushes one block again and again. Answers the flushes of the device. */
function countFlushes({ path, device }: Mount, lun?: number): number {
  const read = (): number =>
    Number(readFileSync(`/sys/dev/block/${device}/stat`, 'utf8').trim().split(/ +/)[15]);
  const commands = Array.from({ length: rounds }, () => ['-c', 'write 0 4k', '-c', 'flush']).flat();
  const before = read();
  execFileSync('qemu-io', ['-t', 'none', ...commands, join(path, 'disk.qcow2')], {
    env: { ...process.env, ...waitForSpace(), ...(lun === undefined ? {} : flushesLun(3)) },
    stdio: ['ignore', 'ignore', 'ignore', lun ?? 'ignore'],
  });
  return read() - before;
}

it('each flush of QEMU reaches the device below a filesystem that sends none', () => {
  const mount = mountStorage();
  expect(countFlushes(mount)).toBe(0);
  using lun = openLun({ ...mount, type: 'gfs2' });
  expect(countFlushes(mount, lun?.fd)).toBeGreaterThanOrEqual(rounds);
});

it('a flush fails if the device refuses it', () => {
  const refusing = openSync('/dev/null', 'r');
  folder.undo.push(() => closeSync(refusing));
  expect(() => countFlushes(mountStorage(), refusing)).toThrow(/Command failed/);
});
