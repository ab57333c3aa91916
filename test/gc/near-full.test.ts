/** Garbage collection never makes disks pause, and ends their pause if it can. */
import { join } from 'node:path';
import { beforeEach, expect, it, vi } from 'vitest';
import type { Volume } from '../../src/smapi/interface.ts';
import { fill } from '../support/disk.ts';
import { Guest } from '../support/guest.ts';
import { mountSmallStorage, type SmallStorage } from '../support/small-storage.ts';
import { collectGarbage, runCollector } from './collector.ts';
import { useSr } from './use-sr.ts';

const MiB = 2 ** 20;
const sr = useSr();
/** Disks are paused below 29 MiB, and resume at 44. */
let storage: SmallStorage;
beforeEach(() => {
  storage = mountSmallStorage(join(sr.host.folder, 'storage'), sr.host.path, 512);
  sr.host.defer(storage.unmount);
});

async function health(): Promise<string> {
  return (await sr.host.call('SR.stat', { sr: sr.host.uuid })).health[1];
}

async function pause(): Promise<void> {
  storage.leave(24);
  await vi.waitFor(async () => expect(await health()).toContain('paused on this host'), {
    timeout: 60_000,
    interval: 250,
  });
}

it('a paused disk is read, and resumes after the snapshot that the message names is destroyed', async () => {
  const { host, guests } = sr;
  await host.makeSr();
  const volume = await host.makeVolume(BigInt(64 * MiB));
  const guest = await guests.start(volume);
  await guest.write(1, 0, 48 * MiB);
  const big = await sr.snapshot(volume);
  await guest.write(2, 0, 48 * MiB);
  const small = await sr.snapshot(volume);
  await guest.write(2, 0, 8 * MiB);
  await pause();
  let written = 0;
  const writing = (async () => {
    for (; written < 8; written++) await guest.write(3, (48 + written) * MiB);
  })();
  const reader = new Guest(await guests.socket(volume));
  await reader.expect(2, 0, 48 * MiB);
  await reader.leave();
  const { stderr } = await runCollector(host);
  for (const said of [stderr, await health()]) {
    expect(said).toMatch(
      new RegExp(`To free space, destroy the snapshot .*${big.key}\\), for about 48 MiB\\.`),
    );
    expect(said).not.toContain(small.key);
  }
  expect(written).toBeLessThan(8);
  await sr.destroy(big);
  await collectGarbage(host);
  await writing;
  await guest.expect(2, 0, 48 * MiB);
});

it('a paused disk resumes after its own image is merged', async () => {
  const { host, guests } = sr;
  await host.makeSr();
  const volume = await host.makeVolume(BigInt(64 * MiB));
  const guest = await guests.start(volume);
  await guest.write(1, 0, 48 * MiB);
  const snapshot = await sr.snapshot(volume);
  await guest.write(2, 0, 48 * MiB);
  await pause();
  await sr.destroy(snapshot);
  expect(await collectGarbage(host)).toMatch(/: 1 images merged\n/);
  for (let block = 0; block < 8; block++) await guest.write(3, (48 + block) * MiB);
  await guest.expect(2, 0, 48 * MiB);
});

it('a merge that would make disks pause waits, and the one that frees most makes space for it', async () => {
  const { host, guests } = sr;
  await host.makeSr();
  const makeGarbage = async (offset: number, mebibytes: number): Promise<void> => {
    const volume = await host.makeVolume(BigInt(128 * MiB));
    fill(volume, 1, 0, mebibytes * MiB);
    const snapshot = await sr.snapshot(volume);
    fill(await guests.stat(volume), 2, offset * MiB, mebibytes * MiB);
    await sr.destroy(snapshot);
  };
  await makeGarbage(64, 32);
  storage.leave(48);
  expect(await collectGarbage(host)).toMatch(/: 0 images merged, left for later: 1 without the free space/);
  storage.makeRoom();
  await makeGarbage(0, 40);
  storage.leave(48);
  expect(await collectGarbage(host)).toMatch(/: 2 images merged\n/);
});

/** A raw image that a destroyed snapshot has left below a volume. The volume hides all its data. */
async function makeHiddenRaw(): Promise<Volume> {
  await sr.host.makeSr({ 'image-format': 'raw' });
  const volume = await sr.host.makeVolume(BigInt(64 * MiB));
  fill(volume, 1, 0, 48 * MiB);
  const snapshot = await sr.snapshot(volume);
  fill(await sr.guests.stat(volume), 2, 0, 48 * MiB);
  await sr.guests.stat(volume);
  await sr.destroy(snapshot);
  return volume;
}

it('a paused disk resumes after its own image is merged into a raw one', async () => {
  const guest = await sr.guests.start(await makeHiddenRaw());
  await pause();
  await collectGarbage(sr.host);
  await vi.waitFor(async () => expect(await health()).toBe(''), { timeout: 60_000, interval: 250 });
  await guest.expect(2, 0, 48 * MiB);
});

it('the message names the VM whose shutdown allows a merge', async () => {
  const { host, guests } = sr;
  const first = await makeHiddenRaw();
  // Only one disk may run above a merge.
  const volumes = [first, await host.call('Volume.clone', { sr: host.uuid, key: first.key })];
  const running = await Promise.all(
    volumes.map(async (volume) => ({ volume, guest: await guests.start(volume) })),
  );
  await pause();
  const { stderr } = await runCollector(host);
  const named = running.filter(({ volume }) => stderr.includes(volume.key));
  expect(named).toHaveLength(1);
  for (const { volume, guest } of named) {
    expect(stderr).toMatch(
      new RegExp(`shut down the VM of the disk .*${volume.key}\\), for about 48 MiB\\.`),
    );
    await guests.stop(volume, guest);
  }
  await collectGarbage(host);
  await vi.waitFor(async () => expect(await health()).toBe(''), { timeout: 60_000, interval: 250 });
});

it('a fast disk with a snapshot ignores trims, also after a pause', async () => {
  const { host, guests } = sr;
  await host.makeSr({ 'disk-type': 'fast' });
  const volume = await host.makeVolume(BigInt(8 * MiB));
  fill(volume, 1, 0, MiB);
  await sr.snapshot(volume);
  const guest = await guests.start(volume);
  await pause();
  storage.makeRoom();
  await vi.waitFor(async () => expect(await health()).toBe(''), { timeout: 60_000, interval: 250 });
  await guest.trim(0, MiB);
  await guest.expect(1, 0, MiB);
});
