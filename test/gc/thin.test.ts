/** Disks take the space of their data, whatever their guests trim. */
import { execFileSync } from 'node:child_process';
import { describe, expect, it } from 'vitest';
import { blocksOf, perform } from '../support/changed-blocks.ts';
import { checkConsistent } from '../support/consistency.ts';
import { fill, runs } from '../support/disk.ts';
import { imageOf } from '../support/volume-host.ts';
import { allocated, collectGarbage } from './collector.ts';
import { useSr } from './use-sr.ts';

const [MiB, GiB] = [2 ** 20, 2 ** 30];
const sr = useSr();

it('a merge below a running disk stores nothing for trimmed space, and frees what was trimmed', async () => {
  const { host, guests } = sr;
  await host.makeSr();
  const volume = await host.makeVolume(BigInt(4 * GiB));
  fill(volume, 1, 0, 32 * MiB);
  const old = await sr.snapshot(volume);
  const guest = await guests.start(volume);
  await guest.trim(8 * MiB, 4 * GiB - 8 * MiB);
  await sr.snapshot(volume);
  await sr.destroy(old);
  expect(await collectGarbage(host)).toMatch(/: 1 images merged\n/);
  expect(allocated(host)).toBeLessThan(10 * MiB);
  await guest.expect(1, 0, 8 * MiB);
  await guest.expect(0, 8 * MiB, 24 * MiB);
});

it('a merge below a running disk of 2 TiB writes only its data', async () => {
  const { host, guests } = sr;
  await host.makeSr();
  const volume = await host.makeVolume(BigInt(2048 * GiB));
  const guest = await guests.start(volume);
  await guest.write(1, 0, MiB);
  const old = await sr.snapshot(volume);
  await guest.write(2, 2047 * GiB, MiB);
  await sr.snapshot(volume);
  await sr.destroy(old);
  expect(await collectGarbage(host)).toMatch(/: 1 images merged\n/);
  expect(allocated(host)).toBeLessThan(4 * MiB);
  await guest.expect(2, 2047 * GiB, MiB);
});

it('trimmed space comes back while the disk runs, once no snapshot needs it', async () => {
  const { host, guests } = sr;
  await host.makeSr();
  const volume = await host.makeVolume(BigInt(8 * GiB));
  const guest = await guests.start(volume);
  await guest.write(1, 0, 64 * MiB);
  const snapshot = await sr.snapshot(volume);
  await guest.trim(4 * MiB, 60 * MiB);
  await collectGarbage(host);
  expect(allocated(host)).toBeGreaterThan(64 * MiB);
  await sr.destroy(snapshot);
  await collectGarbage(host);
  expect(allocated(host)).toBeLessThan(6 * MiB);
  await guest.expect(1, 0, 4 * MiB);
  await guest.expect(0, 4 * MiB, 60 * MiB);
});

it('the next start gives back what a killed disk had allocated ahead', async () => {
  const { host, guests } = sr;
  await host.makeSr();
  const volume = await host.makeVolume(BigInt(GiB));
  const killed = await guests.start(volume);
  await killed.write(1, 0, 2 * MiB);
  guests.kill();
  await guests.stop(volume, killed);
  expect(allocated(host)).toBeGreaterThan(16 * MiB);
  const guest = await guests.start(volume);
  expect(allocated(host)).toBeLessThan(3 * MiB);
  await guest.write(2, 4 * MiB, MiB);
  await guest.expect(1, 0, 2 * MiB);
  await guests.stop(volume, guest);
  checkConsistent(host);
});

describe.each(['qcow2', 'raw'])('with a root in %s', (format) => {
  it('the merge of a stopped disk frees what was trimmed, and copies small writes as they are', async () => {
    const { host, guests } = sr;
    await host.makeSr({ 'image-format': format });
    const volume = await host.makeVolume(BigInt(64 * MiB));
    fill(volume, 1, 0, 32 * MiB);
    const snapshot = await sr.snapshot(volume);
    const child = await guests.stat(volume);
    perform(child, 'discard 1M 63M');
    const writes = Array.from({ length: 32 }, (_, index) => ['-c', `write -P 2 ${32 + index}M 4k`]);
    execFileSync('qemu-io', ['-f', 'qcow2', ...writes.flat(), imageOf(child)]);
    const content = runs(child);
    await sr.destroy(snapshot);
    await collectGarbage(host);
    expect(allocated(host)).toBeLessThan(2 * MiB);
    expect(runs(await guests.stat(volume))).toBe(content);
    checkConsistent(host);
  });

  it.each(['stopped', 'frozen'])('a %s image that stores zeros is shrunk', async (state) => {
    const { host, guests } = sr;
    await host.makeSr({ 'image-format': format });
    const volume = await host.makeVolume(BigInt(64 * MiB));
    fill(volume, 0, 0, 48 * MiB);
    fill(volume, 1, MiB + 4096, 2 * MiB);
    // An earlier merge has also kept the clusters of trimmed data.
    fill(volume, 2, 48 * MiB, 16 * MiB);
    perform(volume, 'write -z 48M 16M');
    const content = runs(volume);
    if (state === 'frozen') await sr.snapshot(volume);
    const guest = state === 'frozen' ? await guests.start(volume) : undefined;
    expect(allocated(host)).toBeGreaterThan(63 * MiB);
    await collectGarbage(host);
    expect(allocated(host)).toBeLessThan(4 * MiB);
    if (guest !== undefined) await guests.stop(volume, guest);
    expect(runs(await guests.stat(volume))).toBe(content);
    checkConsistent(host);
  });
});

it('the own image of a running disk is shrunk', async () => {
  const { host, guests } = sr;
  await host.makeSr();
  const volume = await host.makeVolume(BigInt(64 * MiB));
  fill(volume, 0, 0, 64 * MiB);
  fill(volume, 1, 0, MiB);
  const guest = await guests.start(volume);
  await collectGarbage(host);
  expect(allocated(host)).toBeLessThan(3 * MiB);
  await guest.expect(1, 0, MiB);
  await guest.expect(0, MiB, 63 * MiB);
});

it('changed blocks list trimmed data once, and no space that was zeros before', async () => {
  const { host, guests } = sr;
  await host.makeSr();
  const volume = await host.makeVolume(BigInt(4 * GiB));
  await host.call('Volume.enable_cbt', { sr: host.uuid, key: volume.key });
  const guest = await guests.start(volume);
  await guest.write(1, 0, 2 * MiB);
  let last = await sr.snapshot(volume);
  for (const trimmed of [16, 0]) {
    await guest.write(2, 0);
    await guest.trim(MiB, 4 * GiB - MiB);
    const next = await sr.snapshot(volume);
    const list = async () =>
      blocksOf(
        await host.call('Volume.list_changed_blocks', {
          sr: host.uuid,
          key: last.key,
          key2: next.key,
          offset: 0n,
          length: -1,
        }),
      );
    const changed = [0, ...Array.from({ length: trimmed }, (_, index) => 16 + index)];
    expect(await list()).toEqual(changed);
    await host.call('Volume.data_destroy', { sr: host.uuid, key: last.key });
    await collectGarbage(host);
    expect(await list()).toEqual(changed);
    last = next;
  }
});
