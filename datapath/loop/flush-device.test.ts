/** A loop device is the LUN here. The lab's scenario write-cache has gfs2, a map and a real LUN. */
import { execFileSync } from 'node:child_process';
import {
  closeSync,
  fdatasyncSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { attachLoop } from '../../test/support/loop-devices.ts';
import { takeFreeLoop } from './control.ts';
import { openFlushDevice, removeFlushDevices } from './flush-device.ts';
import { loopIoctls, loopRequests } from './ioctls.ts';

const patiently = { timeout: 120_000 };
let [folder, lun] = ['', ''];

const losetup = (...args: string[]): string => execFileSync('losetup', args, { encoding: 'utf8' }).trim();
const readSys = (name: string): string => readFileSync(`/sys/block/${basename(lun)}/${name}`, 'utf8').trim();
const listUsers = (): string[] =>
  losetup('-n', '-O', 'NAME,BACK-FILE', '--raw')
    .split('\n')
    .flatMap((line) => (line.endsWith(` ${lun}`) ? line.split(' ', 1) : []));

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'flushes-'));
  writeFileSync(join(folder, 'lun'), Buffer.alloc(1 << 20));
  lun = attachLoop(join(folder, 'lun'));
});

afterEach(() => {
  losetup('--detach', ...listUsers(), lun);
  rmSync(folder, { recursive: true });
});

it('passes each flush on, takes no write, and disappears with its last user', async () => {
  const countFlushes = (): number => Number(readSys('stat').split(/\s+/)[15]);
  {
    using device = await openFlushDevice(lun);
    const before = countFlushes();
    for (let flush = 0; flush < 10; flush++) fdatasyncSync(device.descriptor);
    expect(countFlushes() - before).toBeGreaterThanOrEqual(10);
    expect(() => writeSync(device.descriptor, Buffer.alloc(512, 1))).toThrow('ENOSPC');
    expect(listUsers()).toHaveLength(1);
  }
  await expect.poll(listUsers, patiently).toEqual([]);
});

it('removes the device of a call that died within a bind, and keeps that of an admin', async () => {
  const ofAdmin = attachLoop(lun);
  const target = openSync(lun, 'r+');
  const loop = await takeFreeLoop('r+', ({ descriptor }) =>
    loopIoctls().control(descriptor, loopRequests.setFd, target),
  );
  closeSync(loop.descriptor);
  closeSync(target);
  removeFlushDevices({ device: readSys('dev') });
  await expect.poll(listUsers, patiently).toEqual([ofAdmin]);
});
