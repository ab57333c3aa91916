/** Garbage collection beside others who want the same images. */
import { once } from 'node:events';
import { closeSync, openSync, readFileSync, writeFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { readQcow2Header } from '../../formats/qcow2/header.ts';
import { tryLock } from '../../src/locks/flock.ts';
import { listProcesses, openFiles } from '../../src/proc.ts';
import { catalogLockFile } from '../../volume/layout/sr-folder.ts';
import { gfs2Sr } from '../support/command-line.ts';
import { checkConsistent } from '../support/consistency.ts';
import { fill, read, runs } from '../support/disk.ts';
import { Guests } from '../support/guests.ts';
import { long } from '../support/long.ts';
import { pendingTask } from '../support/tasks.ts';
import { VolumeHost } from '../support/volume-host.ts';
import { collectGarbage, gcStatus, runCollector, startCollector } from './collector.ts';
import { completeStoppedMerges } from './stopped-merges.ts';

const size = 64 << 20;

/** A volume with `bytes` written to it since a snapshot that is gone. */
async function makeGarbage(host: VolumeHost, bytes: number): Promise<string> {
  const { key } = await host.makeVolume(BigInt(size));
  const snapshot = await host.call('Volume.snapshot', { sr: host.uuid, key });
  fill(await host.call('Volume.stat', { sr: host.uuid, key }), 1, 0, bytes);
  if (snapshot.key !== '') await host.call('Volume.snapshot', { sr: host.uuid, key });
  await host.call('Volume.destroy', { sr: host.uuid, key: snapshot.key });
  return key;
}

it('leaves the catalog to the readers of other hosts while its running disks need no repair', async () => {
  using host = new VolumeHost();
  await host.makeSr({ 'image-format': 'qcow2' });
  const guests = new Guests(host);
  try {
    await guests.start(await host.makeVolume(BigInt(size)));
    // The first pass makes the SR's reserve.
    await collectGarbage(host);
    const trace = join(host.path, '..', 'trace');
    const strace = ['strace', '-f', '-o', trace, '-e', 'trace=flock', '-P', catalogLockFile(host.path)];
    expect((await gfs2Sr(['gc', 'run', host.uuid], host.environment, strace)).exitCode).toBe(0);
    expect(new Set(readFileSync(trace, 'utf8').match(/LOCK_(SH|EX)/g))).toEqual(new Set(['LOCK_SH']));
  } finally {
    guests.kill();
  }
});

it('is done once by two hosts that collect at the same time, and each merge by one of them', async () => {
  using host = new VolumeHost();
  using other = new VolumeHost(host);
  const sr = await host.makeSr({ 'image-format': 'qcow2' });
  await other.attachSr();
  const keys: string[] = [];
  for (let count = 0; count < 6; count++) keys.push(await makeGarbage(host, 4 << 20));
  const images = host.images().length;
  // The others start during its first merge. Otherwise one collector could finish all merges before another one has started.
  const slow = runCollector(host, {}, '--rate', '2');
  await pendingTask(host);
  const ended = await Promise.all([
    slow,
    ...[other, host].map((one) => runCollector(one, {}, '--rate', '20')),
  ]);
  expect(ended.map(({ exitCode }) => exitCode)).toEqual([0, 0, 0]);
  const merged = ended.map(({ stdout }) => Number(/: (\d+) images merged/.exec(stdout)?.[1]));
  expect(merged.reduce((sum, count) => sum + count)).toBe(6);
  // They share the work.
  expect(merged.filter((count) => count > 0).length).toBeGreaterThan(1);
  expect(host.images()).toHaveLength(images - 6);
  for (const key of keys) {
    expect(runs(await host.call('Volume.stat', { sr, key }))).toBe(`1x${4 << 20} 0x${size - (4 << 20)}`);
  }
  checkConsistent(host);
});

it('gives way to a call that needs the images, and goes on another time', long, async () => {
  using host = new VolumeHost();
  const sr = await host.makeSr({ 'image-format': 'qcow2' });
  const key = await makeGarbage(host, size / 2);
  const content = read(await host.call('Volume.stat', { sr, key }));
  const images = host.images().length;
  const slow = runCollector(host, {}, '--rate', '1');
  await pendingTask(host);
  // Reads all images of the volume.
  const copy = await host.call('Volume.copy', { sr, key, dest_sr: sr });
  expect((await slow).stdout).toBe(
    `${sr}: 0 images merged, left for later: 1 gave way to processes that needed them\n`,
  );
  expect(read(copy).equals(content)).toBe(true);
  expect(read(await host.call('Volume.stat', { sr, key })).equals(content)).toBe(true);
  await host.call('Volume.destroy', { sr, key: copy.key });
  expect(await collectGarbage(host)).toContain('1 images merged');
  expect(host.images()).toHaveLength(images - 1);
  expect(read(await host.call('Volume.stat', { sr, key })).equals(content)).toBe(true);
  checkConsistent(host);
});

it('gives way to all who need the images, not to the first alone', long, async () => {
  using host = new VolumeHost();
  const sr = await host.makeSr({ 'image-format': 'qcow2' });
  const key = await makeGarbage(host, size / 2);
  const content = read(await host.call('Volume.stat', { sr, key }));
  const slow = runCollector(host, {}, '--rate', '1');
  await pendingTask(host);
  const copies = await Promise.all([1, 2, 3].map(() => host.call('Volume.copy', { sr, key, dest_sr: sr })));
  await slow;
  for (const copy of copies) expect(read(copy).equals(content)).toBe(true);
  await completeStoppedMerges(host);
  checkConsistent(host);
});

it('is a task that tells how far it is, and leaves all in order when it is cancelled', async () => {
  using host = new VolumeHost();
  const sr = await host.makeSr({ 'image-format': 'qcow2' });
  const key = await makeGarbage(host, size / 2);
  const content = read(await host.call('Volume.stat', { sr, key }));
  const slow = runCollector(host, {}, '--rate', '1');
  const id = await pendingTask(host);
  expect((await host.failure('Task.destroy', { id })).params[0]).toBe('TaskInProgress');
  await host.call('Task.cancel', { id });
  const { exitCode, stderr } = await slow;
  expect([exitCode, stderr]).toEqual([1, expect.stringContaining('was cancelled')]);
  expect((await host.call('Task.stat', { id })).state).toEqual([
    'Failed',
    expect.stringContaining('cancelled'),
  ]);
  checkConsistent(host);
  expect(read(await host.call('Volume.stat', { sr, key })).equals(content)).toBe(true);
  await host.call('Task.destroy', { id });
  await host.call('Task.destroy', { id });
  expect(await host.call('Task.ls', {})).toEqual([]);
  expect((await host.failure('Task.stat', { id })).params[0]).toBe('TaskDoesNotExist');
});

it('is a failed task when its process was killed, and another host completes its merge', async () => {
  using host = new VolumeHost();
  using other = new VolumeHost(host);
  const sr = await host.makeSr({ 'image-format': 'qcow2' });
  await other.attachSr();
  const key = await makeGarbage(host, 8 << 20);
  const child = startCollector(host, '--rate', '1');
  const id = await pendingTask(host);
  const ended = once(child, 'close');
  child.kill('SIGKILL');
  await ended;
  expect((await host.call('Task.stat', { id })).state).toEqual([
    'Failed',
    expect.stringContaining('ended before'),
  ]);
  while (!(await collectGarbage(other)).includes('1 images merged')) await sleep(500);
  expect(runs(await other.call('Volume.stat', { sr, key }))).toBe(`1x${8 << 20} 0x${size - (8 << 20)}`);
  checkConsistent(host);
});

it('frees a cluster that a killed merge has counted behind the end of the parent', async () => {
  using host = new VolumeHost();
  const sr = await host.makeSr({ 'image-format': 'qcow2' });
  const key = await makeGarbage(host, 1 << 20);
  const files = host.images().map((name) => join(host.path, 'images', name));
  const parent = openSync(files.find((file) => readQcow2Header(file).backing === undefined) ?? '', 'r+');
  // An empty image has four clusters of 128 KiB. The third has their reference counts, of two bytes each.
  writeSync(parent, Buffer.of(0, 1), 0, 2, 2 * (128 << 10) + 4 * 2);
  closeSync(parent);
  expect(await collectGarbage(host)).toContain('1 images merged');
  expect(runs(await host.call('Volume.stat', { sr, key }))).toBe(`1x${1 << 20} 0x${size - (1 << 20)}`);
  checkConsistent(host);
});

it('ends when its SR is detached, and shows what there is to do', async () => {
  using host = new VolumeHost();
  const sr = await host.makeSr({ 'image-format': 'qcow2' });
  await makeGarbage(host, size / 2);
  expect(await gcStatus(host)).toEqual({ toMerge: 1, longestChain: 3, tasks: [] });
  const slow = runCollector(host, {}, '--rate', '1');
  const id = await pendingTask(host);
  expect(await gcStatus(host)).toMatchObject({ toMerge: 1, tasks: [{ id, sr, what: 'collect garbage' }] });
  expect(await host.call('Plugin.diagnostics', {})).toContain(`${sr}: 1 images to merge`);
  await host.call('SR.detach', { sr });
  expect((await slow).exitCode).toBe(1);
  await host.attachSr();
  expect(await collectGarbage(host)).toContain('1 images merged');
});

it.each(['SR.detach', 'SR.destroy'] as const)('does not start during %s', async (name) => {
  using host = new VolumeHost();
  const sr = await host.makeSr();
  // The call waits for the catalog, after it has looked for tasks.
  const file = catalogLockFile(host.path);
  const catalog = openSync(file, 'r');
  expect(tryLock(catalog, 'exclusive')).toBe(true);
  const call = host.call(name, { sr });
  try {
    const waits = (pid: number): boolean => pid !== process.pid && openFiles(pid).includes(file);
    while (!listProcesses().some(waits)) await sleep(20);
    const stderr = expect.stringContaining(`The SR ${sr} is being detached or destroyed`);
    const ended = await Promise.all([
      runCollector(host),
      gfs2Sr(['gc', 'run', '--all'], host.environment),
      gfs2Sr(['sr', 'trim', '--all'], host.environment),
    ]);
    expect(ended).toMatchObject([1, 0, 0].map((exitCode) => ({ exitCode, stderr })));
  } finally {
    closeSync(catalog);
    await call;
  }
  expect(await host.call('Plugin.ls', {})).toEqual([]);
});

it('fails with --all if the record of an SR is damaged', async () => {
  using host = new VolumeHost();
  const sr = await host.makeSr();
  writeFileSync(join(host.environment.GFS2_SR_RUN_DIR, 'sr', `${sr}.json`), '{');
  expect((await gfs2Sr(['gc', 'run', '--all'], host.environment)).exitCode).toBe(1);
});
