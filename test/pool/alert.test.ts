import { execFileSync } from 'node:child_process';
import { rmSync, statfsSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { makeExample, runCommand } from '../cli/example.ts';
import { killDiskProcesses } from '../datapath/host.ts';
import { runCollector } from '../gc/collector.ts';
import { fill } from '../support/disk.ts';
import { imageOf, type VolumeHost } from '../support/volume-host.ts';
import { type FakePool, serveFakePool } from './fake-pool.ts';

const uuid = '5a6b7c8d-0000-4000-8000-000000000000';
let host: VolumeHost;
let pool: FakePool;

beforeEach(async () => {
  host = await makeExample();
  const socket = join(host.folder, 'xapi');
  pool = await serveFakePool(socket, []);
  const inventory = join(host.folder, 'inventory');
  writeFileSync(inventory, `INSTALLATION_UUID='${uuid}'\n`);
  Object.assign(host.environment, { GFS2_SR_XAPI_SOCKET: socket, GFS2_SR_INVENTORY_FILE: inventory });
});
afterEach(async () => {
  await killDiskProcesses(host.folder);
  await pool[Symbol.asyncDispose]();
  host[Symbol.dispose]();
});

async function alert(): Promise<void> {
  expect(await runCommand(host, 'alert')).toMatchObject({ exitCode: 0, stderr: '' });
}

test('admins are told once of a disk that is lost, unless it was so for a moment only', async () => {
  await alert();
  expect(pool.changes).toEqual([]);
  await killDiskProcesses(host.folder);
  await alert();
  expect(pool.changes).toEqual([]);
  for (let look = 0; look < 3; look += 1) await alert();
  const lost = expect.stringMatching(
    new RegExp(
      `^GFS2_DISK_LOST Host ${uuid} SR "pool storage": The process of the running disk of .* has ended`,
    ),
  );
  expect(pool.changes).toEqual([lost]);
});

/** A stopped disk that waits for a merge, and the file of its parent. */
async function makeMerge(): Promise<{ readonly key: string; readonly parent: string }> {
  const volume = await host.makeVolume(16n << 20n);
  const { key } = volume;
  fill(volume, 1, 0, 4 << 20);
  const snapshot = await host.call('Volume.snapshot', { sr: host.uuid, key });
  fill(await host.call('Volume.stat', { sr: host.uuid, key }), 2, 0, 1 << 20);
  await host.call('Volume.destroy', { sr: host.uuid, key: snapshot.key });
  return { key, parent: imageOf(snapshot) };
}

test('admins are told once of a damaged image', async () => {
  const { key, parent } = await makeMerge();
  truncateSync(parent, 2 << 20);
  await runCollector(host);
  for (let look = 0; look < 3; look += 1) await alert();
  expect(pool.changes.filter((change) => change.startsWith('GFS2_'))).toEqual([
    expect.stringMatching(`^GFS2_IMAGE_DAMAGED Host ${uuid} .*${key}.* is truncated`),
  ]);
});

test('admins are told once of a merge that keeps failing', async () => {
  const { key } = await makeMerge();
  writeFileSync(join(host.folder, 'qemu-img'), '#!/bin/sh\nexit 1\n', { mode: 0o755 });
  for (let pass = 0; pass < 2; pass += 1)
    await runCollector(host, { PATH: `${host.folder}:${process.env.PATH}` });
  for (let look = 0; look < 3; look += 1) await alert();
  expect(pool.changes.filter((change) => change.includes(key))).toEqual([
    expect.stringMatching(`^GFS2_COALESCING_FAILED Host ${uuid} .* has failed 2 times`),
  ]);
});

test('one host tells of an SR that gets full, and is asked again when xapi did not listen', async () => {
  const { bavail, bsize } = statfsSync(host.path);
  execFileSync('fallocate', ['-l', `${bavail * bsize - 50 * 2 ** 20}`, join(host.path, 'ballast')]);
  await alert();
  await pool[Symbol.asyncDispose]();
  const socket = join(host.folder, 'xapi');
  writeFileSync(socket, '');
  expect((await runCommand(host, 'alert')).exitCode).toBe(1);
  rmSync(socket);
  pool = await serveFakePool(socket, []);
  await alert();
  // What another host knows.
  rmSync(join(host.environment.GFS2_SR_RUN_DIR, 'alerts.json'));
  for (let look = 0; look < 3; look += 1) await alert();
  expect(pool.changes).toEqual([expect.stringMatching(`^GFS2_SR_FULL SR ${host.uuid} SR "pool storage": `)]);
});
