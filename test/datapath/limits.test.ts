/** `gfs2-sr volume limit`. A limit is an upper bound, which no slow machine can break. The benchmark in a guest shows that a disk also reaches it. */
import { execFile } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { parseLimit } from '../../cli/text/limits.ts';
import type { Volume } from '../../src/smapi/interface.ts';
import { useSr } from '../gc/use-sr.ts';
import { gfs2Sr } from '../support/command-line.ts';
import { long } from '../support/long.ts';
import { Host } from './host.ts';

const [KiB, MiB, GiB] = [2 ** 10, 2 ** 20, 2 ** 30];
const sr = useSr();

const limit = ({ key }: Volume, ...words: string[]) =>
  gfs2Sr(['volume', 'limit', key, ...words], sr.host.environment);

async function set(volume: Volume, ...words: string[]): Promise<void> {
  expect(await limit(volume, ...words)).toMatchObject({ exitCode: 0, stderr: '' });
}

/** Sends requests, and returns how many that were in a second. */
async function send(volume: Volume, count: number, bytes: number, ...more: string[]): Promise<number> {
  const load = ['-c', `${count}`, '-s', `${bytes}`, '-d', '8', ...more];
  const { stdout } = await promisify(execFile)('qemu-img', [
    'bench',
    '-f',
    'raw',
    ...load,
    await sr.guests.socket(volume),
  ]);
  return count / Number(/completed in ([\d.]+)/.exec(stdout)?.[1]);
}

async function limitsInTop(): Promise<unknown> {
  return JSON.parse((await gfs2Sr(['top', '--json'], sr.host.environment)).stdout)[0].disks[0].limits;
}

async function makeVolume(size = 64 * MiB): Promise<Volume> {
  await sr.host.makeSr();
  return await sr.host.makeVolume(BigInt(size));
}

it('limits a running disk for all its clients together, also after a snapshot, and shows that in top', async () => {
  const volume = await makeVolume();
  const guest = await sr.guests.start(volume);
  await set(volume, '--requests', '100');
  await sr.snapshot(volume);
  // One clock for both, because a client that starts late has the disk for itself at its end.
  const began = performance.now();
  await Promise.all([send(volume, 100, 4 * KiB), send(volume, 100, 4 * KiB, '-w')]);
  expect(100 / ((performance.now() - began) / 1000)).toBeLessThan(65);
  await set(volume, '--bytes', '4MiB');
  expect(await send(volume, 16, 256 * KiB, '-w', '--pattern=7')).toBeLessThan(20);
  await guest.expect(7, 0, 4 * MiB);
  expect(await limitsInTop()).toEqual({ requests: 100, bytes: 4 * MiB });
});

it('two commands at once leave a running disk with the stored limits, 1,000 times', {
  ...long,
  timeout: 900_000,
}, async () => {
  const volume = await makeVolume();
  await sr.guests.start(volume);
  const disks = join(sr.host.environment.GFS2_SR_RUN_DIR, 'disk');
  const file = join(disks, readdirSync(disks)[0] ?? '', 'limits');
  for (let round = 1; round <= 1_000; round++) {
    const [one, other, bytes] = [100 + round, 5_000 + round, round * MiB];
    await Promise.all([
      set(volume, `--requests=${one}`),
      set(volume, `--requests=${other}`, `--bytes=${bytes}`),
    ]);
    const { limits } = JSON.parse((await limit(volume, '--json')).stdout);
    expect(limits).toEqual({ requests: expect.toBeOneOf([one, other]), bytes });
    expect(readFileSync(file, 'utf8')).toBe(`${limits.requests} ${bytes}\n`);
  }
});

it('a disk starts with its limits, and so does the clone of its snapshot, but not the snapshot', async () => {
  const volume = await makeVolume();
  await set(volume, '--requests=10');
  const snapshot = await sr.snapshot(volume);
  const clone = await sr.host.call('Volume.clone', { sr: sr.host.uuid, key: snapshot.key });
  for (const each of [volume, snapshot, clone]) await sr.guests.start(each);
  for (const each of [volume, clone]) expect(await send(each, 10, 4 * KiB)).toBeLessThan(14);
  // With the limit, these requests would outlast the test.
  await send(snapshot, 10_000, 4 * KiB);
});

it('a trim counts no bytes, and waiting requests pass when the limit goes', async () => {
  const volume = await makeVolume(64 * GiB);
  await set(volume, '--bytes', '1M', '--requests', '100');
  const guest = await sr.guests.start(volume);
  await guest.trim(0, 64 * GiB);
  const sent = send(volume, 2_000, MiB);
  await set(volume, '--bytes', 'none', '--requests', '0');
  await sent;
  expect((await limit(volume)).stdout).toContain(': none.');
});

it('a disk that started with outdated limits gets the stored ones at the next garbage collection', async () => {
  const volume = await makeVolume();
  await set(volume, '--requests', '50');
  const disks = new Host(sr.host.environment.GFS2_SR_RUN_DIR, 'qcow2+file');
  await disks.call('Datapath.activate', { uri: volume.uri[0] ?? '', domain: '1' });
  await gfs2Sr(['gc', 'run', sr.host.uuid], sr.host.environment);
  expect(await send(volume, 50, 4 * KiB)).toBeLessThan(65);
});

it('a migration lifts the limits, with a fake xenstore', async () => {
  const volume = await makeVolume();
  await set(volume, '--requests', '10');
  await sr.guests.start(volume);
  const [vm, bin] = [crypto.randomUUID(), join(sr.host.folder, 'bin')];
  mkdirSync(bin);
  writeFileSync(join(bin, 'xenstore-read'), `#!/bin/sh\necho /vm/${vm}\n`, { mode: 0o755 });
  const sent = send(volume, 10_000, 4 * KiB);
  const environment = { ...sr.host.environment, PATH: `${bin}:${process.env.PATH}` };
  expect(await gfs2Sr(['vm', 'unlimit', vm], environment, ['env'])).toMatchObject({ exitCode: 0 });
  await sent;
  expect((await limit(volume, '--requests', '20')).stderr).toMatch(/are stored, but .* began to migrate/s);
});

it('says so if a disk cannot keep to a limit', async () => {
  const volume = await makeVolume();
  expect((await limit(await sr.snapshot(volume), '--requests', '50')).exitCode).toBe(1);
  await sr.guests.start(volume);
  // The process of an earlier version has no such file.
  const disks = join(sr.host.environment.GFS2_SR_RUN_DIR, 'disk');
  for (const key of readdirSync(disks)) rmSync(join(disks, key, 'limits'));
  expect(await limit(volume, '--requests', '50')).toMatchObject({
    exitCode: 1,
    stderr: expect.stringMatching(/earlier\s+version/),
  });
});

it('refuses a raw disk, also while it has a qcow2 image for its snapshot', async () => {
  await sr.host.makeSr({ 'image-format': 'raw' });
  const volume = await sr.host.makeVolume();
  await sr.snapshot(volume);
  expect((await limit(volume, '--requests', '50')).stderr).toMatch(/format\s+raw/);
  expect(JSON.parse((await limit(volume, '--json')).stdout).limits).toEqual({ requests: null, bytes: null });
});

it('reads sizes as people type them', () => {
  for (const typed of [
    '50M',
    '50m',
    '50MiB',
    '50 MiB',
    '50Mi',
    ' 50MiB/s\r',
    '51200K',
    '52428800',
    '52428800B',
  ])
    expect(parseLimit('bytes', typed), typed).toBe(50 * MiB);
  expect([parseLimit('bytes', '1.5G'), parseLimit('bytes', '50MB')]).toEqual([1.5 * GiB, 50e6]);
  for (const typed of ['', '50', '-1M', '1,5G', '2T', '50Mbit', '1e9'])
    expect(parseLimit('bytes', typed), typed).toMatch(/must be a size/);
  for (const typed of ['', '9', '1.000', '1,000', '10k', '0x20'])
    expect(parseLimit('requests', typed), typed).toMatch(/must be a whole number/);
});
