/** Garbage collection of what running disks write: they take no more space than their size for long. */
import { once } from 'node:events';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { Volume } from '../../src/smapi/interface.ts';
import { runningFaultPoints } from '../../volume/trees/fault-points.ts';
import { blocksOf } from '../support/changed-blocks.ts';
import { checkConsistent } from '../support/consistency.ts';
import { eachPoint } from '../support/crash-matrix.ts';
import { type Guest, guestBlock } from '../support/guest.ts';
import { Guests } from '../support/guests.ts';
import { useImage } from '../support/image-user.ts';
import { long } from '../support/long.ts';
import { mountSmallStorage } from '../support/small-storage.ts';
import { hasBlktap } from '../support/vhd.ts';
import { imageOf, VolumeHost } from '../support/volume-host.ts';
import { allocated, collectGarbage, dieCollecting, gcStatus, startCollector } from './collector.ts';

const MiB = 1 << 20;
const size = 32 * MiB;

// What serves disks in vhd is in no distribution but dom0's.
const formats = hasBlktap ? (['qcow2', 'vhd'] as const) : (['qcow2'] as const);

let host: VolumeHost;
let guests: Guests;
let sr: string;
beforeEach(() => {
  host = new VolumeHost();
  guests = new Guests(host);
});
afterEach(() => {
  const left = guests.kill();
  host[Symbol.dispose]();
  expect(left).toEqual([]);
});

interface Running {
  readonly volume: Volume;
  readonly guest: Guest;
}

/** A disk that runs, with a snapshot's image below it that nobody needs any more, of some bytes. */
async function start(held = size, format: (typeof formats)[number] = 'qcow2'): Promise<Running> {
  guests = new Guests(host, format);
  sr = await host.makeSr({ 'image-format': format });
  const volume = await host.makeVolume(BigInt(size));
  const guest = await guests.start(volume);
  await guest.write(1, 0, held);
  const { key } = await host.call('Volume.snapshot', { sr, key: volume.key });
  await host.call('Volume.destroy', { sr, key });
  return { volume, guest };
}

/** Lets the disk go; then its images become one, which has what the guest wrote. */
async function end({ volume, guest }: Running, content: readonly number[]): Promise<void> {
  await guests.stop(volume, guest);
  expect(await guests.content(volume)).toEqual(content);
  checkConsistent(host);
  await collectGarbage(host);
  expect(host.images()).toHaveLength(1);
  expect(await guests.content(volume)).toEqual(content);
  checkConsistent(host);
}

describe('a running disk', { timeout: 120_000 }, () => {
  it.each(formats)('takes little more than its size in %s, whatever its guest writes', async (format) => {
    const running = await start(size, format);
    // Each image in vhd has a table of blocks for the biggest disk.
    const tables = format === 'vhd' ? 2 * 4 * MiB : 0;
    for (const byte of [2, 3, 4]) {
      await running.guest.write(byte, 0, size);
      expect(await gcStatus(host)).toMatchObject({ toMerge: 1, longestChain: 2 });
      expect(await collectGarbage(host)).toBe(`${sr}: 1 images merged\n`);
      expect(host.images()).toHaveLength(2);
      expect(allocated(host)).toBeLessThan(size + size / 8 + tables);
      await running.guest.expect(byte, 0, size);
    }
    await end(running, [4, 4, 4, 4]);
  });

  it('is written all the time meanwhile, and the pass ends', long, async () => {
    const running = await start();
    const { guest } = running;
    await guest.write(2, 0, size);
    let isCollecting = true;
    const collected = collectGarbage(host).finally(() => {
      isCollecting = false;
    });
    const written = Array.from({ length: size / MiB }, () => 2);
    for (let count = 0; isCollecting; count++) {
      const index = (count * 7) % written.length;
      written[index] = 3 + (count % 200);
      await guest.write(written[index], index * MiB, MiB);
    }
    expect(await collected).toBe(`${sr}: 1 images merged\n`);
    for (const [index, byte] of written.entries()) await guest.expect(byte, index * MiB, MiB);
    await end(running, written.slice(0, 4));
  });

  it('is left alone where little could be held twice', async () => {
    const running = await start(2 * MiB);
    await running.guest.write(2, MiB, 20 * MiB);
    const before = host.images();
    expect(await gcStatus(host)).toMatchObject({ toMerge: 0, longestChain: 2 });
    expect(await collectGarbage(host)).toBe(`${sr}: 0 images merged\n`);
    expect(host.images()).toEqual(before);
    await end(running, [1, 2, 2, 2]);
  });

  it('goes on with the merge that it was started in the midst of', long, async () => {
    const { volume, guest } = await start();
    await guest.write(2, 0, 8 * MiB);
    await guests.stop(volume, guest);
    const collector = startCollector(host, '--rate', '1');
    const ended = once(collector, 'exit');
    while (collector.exitCode === null && (await gcStatus(host)).tasks.length === 0) await sleep(100);
    const again = await guests.start(volume);
    await ended;
    expect(host.images()).toHaveLength(2);
    await again.write(3, MiB);
    expect(await collectGarbage(host)).toBe(`${sr}: 1 images merged\n`);
    expect(allocated(host)).toBeLessThan(size + size / 8);
    await end({ volume, guest: again }, [2, 3, 2, 2]);
  });

  it('still tells what changed since a snapshot whose data was destroyed', async () => {
    sr = await host.makeSr();
    const volume = await host.makeVolume(BigInt(size));
    const { key } = volume;
    await host.call('Volume.enable_cbt', { sr, key });
    const guest = await guests.start(volume);
    await guest.write(1, 0, size);
    const first = await host.call('Volume.snapshot', { sr, key });
    await host.call('Volume.data_destroy', { sr, key: first.key });
    for (const byte of [2, 3]) {
      await guest.write(byte, 0, 8 * MiB);
      expect(await collectGarbage(host)).toBe(`${sr}: 1 images merged\n`);
      expect(host.images()).toHaveLength(2);
    }
    const second = await host.call('Volume.snapshot', { sr, key });
    const changes = await host.call('Volume.list_changed_blocks', {
      sr,
      key: first.key,
      key2: second.key,
      offset: 0n,
      length: -1,
    });
    expect(blocksOf(changes)).toEqual(Array.from({ length: (8 * MiB) / guestBlock }, (_, block) => block));
    await guests.stop(volume, guest);
    checkConsistent(host);
  });

  it('gets no more images while those that it has cannot be merged', long, async () => {
    const running = await start();
    const { volume, guest } = running;
    const root = host.images().find((name) => !imageOf(volume).endsWith(name)) ?? '';
    await guest.write(2, 0, 8 * MiB);
    const { key } = await host.call('Volume.snapshot', { sr, key: volume.key });
    await host.call('Volume.destroy', { sr, key });
    await guest.write(3, 0, 8 * MiB);
    const before = host.images();
    const reader = await useImage(join(host.path, 'images', root), 'read');
    expect(await collectGarbage(host)).toBe(`${sr}: 0 images merged, left for later: 1 in use\n`);
    expect(host.images()).toEqual(before);
    reader[Symbol.dispose]();
    expect(await collectGarbage(host)).toBe(`${sr}: 2 images merged\n`);
    expect(host.images()).toHaveLength(2);
    await end(running, [3, 3, 3, 3]);
  });

  it('keeps its images while a merge could fill the SR', long, async () => {
    const storage = mountSmallStorage(join(host.folder, 'storage'), host.path);
    host.defer(storage.unmount);
    const running = await start();
    await running.guest.write(2, 0, size);
    storage.leave(200);
    const before = host.images();
    expect(await collectGarbage(host)).toBe(
      `${sr}: 0 images merged, left for later: 1 without the free space that a merge needs\n`,
    );
    expect(host.images()).toEqual(before);
    storage.makeRoom();
    expect(await collectGarbage(host)).toBe(`${sr}: 1 images merged\n`);
    await end(running, [2, 2, 2, 2]);
  });
});

describe('a pass that is killed while it freezes what a disk wrote', { timeout: 120_000 }, () => {
  const faults = runningFaultPoints['live-freeze'];

  eachPoint(faults, String, { index: 0, of: 2 })(
    'after %s is ended by the next one, under the guest',
    async (fault) => {
      const running = await start();
      await running.guest.write(2, 0, 8 * MiB);
      await dieCollecting(host, fault);
      await running.guest.write(3, MiB);
      await collectGarbage(host);
      expect(host.images()).toHaveLength(2);
      expect(allocated(host)).toBeLessThan(size + size / 8);
      await running.guest.expect(2, 0);
      await end(running, [2, 3, 2, 2]);
    },
  );

  eachPoint(faults, String, { index: 1, of: 2 })(
    'after %s with its host is ended by another host',
    async (fault) => {
      const other = new VolumeHost(host);
      host.defer(() => other[Symbol.dispose]());
      const { volume, guest } = await start();
      await guest.write(2, 0, 8 * MiB);
      await dieCollecting(host, fault);
      await guest.write(3, MiB);
      guests.kill();
      await guest.leave();
      await other.attachSr();
      const others = new Guests(other);
      const second = await others.start(volume);
      await second.expect(3, MiB);
      await second.write(4, 2 * MiB);
      await others.stop(volume, second);
      await collectGarbage(other);
      expect(other.images()).toHaveLength(1);
      expect(await others.content(volume)).toEqual([2, 3, 4, 2]);
      checkConsistent(other);
    },
  );
});
