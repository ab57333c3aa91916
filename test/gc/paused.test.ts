/** An SR that is full, with disks that are paused for it: what makes room still works, and they go on. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import type { Volume } from '../../src/smapi/interface.ts';
import { diskProcesses, Host } from '../datapath/host.ts';
import { gfs2Sr } from '../support/command-line.ts';
import { checkConsistent } from '../support/consistency.ts';
import { fill, runs } from '../support/disk.ts';
import { long } from '../support/long.ts';
import { mountSmallStorage, type SmallStorage } from '../support/small-storage.ts';
import { hasBlktap, needsBlktap, stopVhdUtil } from '../support/vhd.ts';
import { VolumeHost } from '../support/volume-host.ts';
import { hasWritten, startWriter } from '../support/writer.ts';
import { collectGarbage, startCollector } from './collector.ts';

const MiB = 1 << 20;

let volumes: VolumeHost;
let storage: SmallStorage;
beforeEach(() => {
  volumes = new VolumeHost();
  storage = mountSmallStorage(join(volumes.folder, 'storage'), volumes.path);
  volumes.defer(storage.unmount);
});
afterEach(() => {
  for (const pid of diskProcesses(volumes.folder)) process.kill(pid, 'SIGKILL');
  volumes[Symbol.dispose]();
});

async function makeFilled(mebibytes: number): Promise<Volume> {
  const volume = await volumes.makeVolume(BigInt(mebibytes * MiB));
  fill(volume, 1, 0, mebibytes * MiB);
  return volume;
}

/** What `gfs2-sr sr status` prints. */
async function statusOf(): Promise<string> {
  const environment = { ...volumes.environment, GFS2_SR_DEADLINE_MS: '50000' };
  return (await gfs2Sr(['sr', 'status'], environment)).stdout;
}

async function healthOf(sr: string): Promise<readonly string[]> {
  return (await volumes.call('SR.stat', { sr })).health;
}

/** Has a guest write until its disk is paused, has something make room, and sees that all is written. */
async function whilePaused(format: string, makeRoom: (sr: string) => Promise<void>): Promise<void> {
  const sr = volumes.uuid;
  const disks = new Host(volumes.environment.GFS2_SR_RUN_DIR, `${format}+file`);
  const volume = await volumes.makeVolume(BigInt(512 * MiB));
  const disk = { uri: volume.uri[0] ?? '', domain: '5' };
  storage.leave(220);
  await disks.call('Datapath.activate', disk);
  expect(await healthOf(sr)).toEqual(['Healthy', '']);
  const writer = startWriter(await disks.socket(disk.uri), 7, 200);
  await vi.waitFor(
    async () =>
      expect(await healthOf(sr)).toEqual([
        'Healthy',
        expect.stringMatching(
          /^The SR is full, with \d+ MiB left\. One running disk is paused on this host until 18\d MiB are free\. /,
        ),
      ]),
    { timeout: 45_000, interval: 250 },
  );
  expect(writer.isWaiting()).toBe(true);
  const status = await statusOf();
  expect(status).toMatch(new RegExp(`^${sr} .* 1 \\(1 paused\\)  full\n`, 'm'));
  expect(status).toContain(`\npaused until there is space: ${volumes.path}/images/`);
  expect(status).toMatch(/^!! .*The SR is full, with \d+ MiB left\. One running disk is paused /m);
  if (format === 'vhd') await volumes.call('Volume.snapshot', { sr, key: volume.key });
  else {
    // Its guest would write on meanwhile.
    const { params } = await volumes.failure('Volume.snapshot', { sr, key: volume.key });
    expect(params[0]).toBe('SRFull');
  }
  await makeRoom(sr);
  expect(await writer.written).toEqual({ exitCode: 0, said: expect.not.stringMatching(/fail|error/i) });
  expect(hasWritten(await disks.socket(disk.uri), 7, 200)).toBe(true);
  await disks.call('Datapath.detach', disk);
  storage.makeRoom();
  expect(await healthOf(sr)).toEqual(['Healthy', '']);
  checkConsistent(volumes);
}

describe.each(['qcow2', 'vhd'])('a paused disk in %s', (format) => {
  const skipped = format === 'vhd' && !hasBlktap;
  it.skipIf(skipped)(
    `goes on when a snapshot is destroyed${format === 'vhd' ? needsBlktap : ''}`,
    async () => {
      const sr = await volumes.makeSr({ 'image-format': format });
      const { key } = await makeFilled(256);
      const snapshot = await volumes.call('Volume.snapshot', { sr, key });
      await volumes.call('Volume.destroy', { sr, key });
      await whilePaused(format, async () => {
        await volumes.call('Volume.destroy', { sr, key: snapshot.key });
      });
    },
  );
});

it(
  'a paused disk goes on when garbage collection has merged images of another, also if nobody watches any more',
  long,
  async () => {
    const sr = await volumes.makeSr();
    const { key } = await makeFilled(192);
    const snapshot = await volumes.call('Volume.snapshot', { sr, key });
    fill(await volumes.call('Volume.stat', { sr, key }), 2, 0, 192 * MiB);
    await whilePaused('qcow2', async () => {
      await volumes.call('Volume.destroy', { sr, key: snapshot.key });
      const watcher = Number(
        readFileSync(join(volumes.environment.GFS2_SR_RUN_DIR, 'free-space/watcher'), 'utf8'),
      );
      const parent = /^PPid:\s*(\d+)/m.exec(readFileSync(`/proc/${watcher}/status`, 'utf8'))?.[1];
      for (const pid of [Number(parent), watcher]) process.kill(pid, 'SIGKILL');
      expect(await collectGarbage(volumes)).toBe(`${sr}: 1 images merged\n`);
    });
  },
);

it.skipIf(!hasBlktap)(
  `a merge below a disk in vhd is given up when the disk resumes, and done by the next pass${needsBlktap}`,
  async () => {
    const sr = await volumes.makeSr({ 'image-format': 'vhd' });
    const { key } = await volumes.makeVolume(BigInt(512 * MiB));
    const written = async (byte: number, from: number): Promise<string> => {
      fill(await volumes.call('Volume.stat', { sr, key }), byte, from * MiB, 16 * MiB);
      return (await volumes.call('Volume.snapshot', { sr, key })).key;
    };
    const merged = [await written(1, 300), await written(2, 400)];
    const [uri = ''] = (await volumes.call('Volume.stat', { sr, key })).uri;
    const disks = new Host(volumes.environment.GFS2_SR_RUN_DIR, 'vhd+file');
    storage.leave(220);
    await disks.call('Datapath.activate', { uri, domain: '5' });
    for (const snapshot of merged) await volumes.call('Volume.destroy', { sr, key: snapshot });
    const collector = startCollector(volumes);
    const collected = once(collector, 'exit');
    while (collector.exitCode === null && !stopVhdUtil(volumes.path)) await sleep(1);
    expect(collector.exitCode).toBeNull();
    const writer = startWriter(await disks.socket(uri), 7, 200);
    await vi.waitFor(
      async () => expect((await healthOf(sr))[1]).toMatch(/One running disk is paused/),
      45_000,
    );
    storage.makeRoom();
    expect(await collected).toEqual([0, null]);
    expect(volumes.images()).toHaveLength(3);
    expect(await writer.written).toEqual({ exitCode: 0, said: expect.not.stringMatching(/fail|error/i) });
    expect(await collectGarbage(volumes)).toBe(`${sr}: 1 images merged\n`);
    expect(hasWritten(await disks.socket(uri), 7, 200)).toBe(true);
    await disks.call('Datapath.detach', { uri, domain: '5' });
    expect(runs(await volumes.call('Volume.stat', { sr, key }))).toBe(
      [
        `7x${200 * MiB}`,
        `0x${100 * MiB}`,
        `1x${16 * MiB}`,
        `0x${84 * MiB}`,
        `2x${16 * MiB}`,
        `0x${96 * MiB}`,
      ].join(' '),
    );
    checkConsistent(volumes);
  },
);

it.skipIf(!hasBlktap)(
  `a paused disk in vhd resumes after its own image is merged${needsBlktap}`,
  async () => {
    const sr = await volumes.makeSr({ 'image-format': 'vhd' });
    const { key } = await makeFilled(96);
    const snapshot = await volumes.call('Volume.snapshot', { sr, key });
    const volume = await volumes.call('Volume.stat', { sr, key });
    fill(volume, 2, 0, 96 * MiB);
    const disks = new Host(volumes.environment.GFS2_SR_RUN_DIR, 'vhd+file');
    const disk = { uri: volume.uri[0] ?? '', domain: '5' };
    await disks.call('Datapath.activate', disk);
    storage.leave(110);
    await vi.waitFor(
      async () => expect((await healthOf(sr))[1]).toMatch(/One running disk is paused/),
      45_000,
    );
    await volumes.call('Volume.destroy', { sr, key: snapshot.key });
    expect(await collectGarbage(volumes)).toBe(`${sr}: 1 images merged\n`);
    await vi.waitFor(async () => expect(await healthOf(sr)).toEqual(['Healthy', '']), 45_000);
    expect(hasWritten(await disks.socket(disk.uri), 2, 96)).toBe(true);
    await disks.call('Datapath.detach', disk);
    checkConsistent(volumes);
  },
);
