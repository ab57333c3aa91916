/** When a shared SR frees the blocks of removed images. A directory is the fake for gfs2; scenario power-off has the real one. */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { linkSync, readFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import type { Volume } from '../../src/smapi/interface.ts';
import { destroyVolume } from '../../volume/calls/volume-destroy.ts';
import { fill } from '../support/disk.ts';
import { useImage } from '../support/image-user.ts';
import { long } from '../support/long.ts';
import { imageOf, VolumeHost } from '../support/volume-host.ts';
import type { Read, Seen } from './chain-reader.ts';

const size = 1 << 20;

async function destroyOnFakeLun({ path, uuid }: VolumeHost, { key }: Volume): Promise<void> {
  await destroyVolume({ path, uuid, provider: 'iscsi', configuration: {}, name: '', description: '' }, key);
}

async function makeSrWithChain(host: VolumeHost, format: string) {
  return await makeChain(host, await host.makeSr({ 'image-format': format }));
}

/** Makes a volume with two snapshots. Each of the three has an image with data. */
async function makeChain(host: VolumeHost, sr: string) {
  const { key } = await host.makeVolume(BigInt(size));
  const write = async (byte: number): Promise<Volume> => {
    const volume = await host.call('Volume.stat', { sr, key });
    fill(volume, byte, 0, size);
    return volume;
  };
  await write(1);
  const older = await host.call('Volume.snapshot', { sr, key });
  await write(2);
  const newer = await host.call('Volume.snapshot', { sr, key });
  return { older, newer, volume: await write(3) };
}

describe.each(['raw', 'qcow2'])('in an SR of %s images', (format) => {
  it('the space of a destroyed chain is free, although its files are still open', async () => {
    using host = new VolumeHost();
    const { older, newer, volume } = await makeSrWithChain(host, format);
    await using stack = new AsyncDisposableStack();
    const files = await Promise.all(
      [older, newer, volume].map(async (each) => stack.use(await open(imageOf(each)))),
    );
    for (const each of [older, newer, volume]) await destroyOnFakeLun(host, each);
    // Extended attributes can take a block.
    for (const file of files) expect((await file.stat()).blocks * 512).toBeLessThan(size / 16);
  });

  it.each([
    ['by the same call', ['older', 'newer', 'volume']],
    ['by a later call', ['newer', 'volume', 'older']],
  ] as const)('the reader of a destroyed snapshot keeps a parent that is removed %s', async (_, order) => {
    using host = new VolumeHost();
    const chain = await makeSrWithChain(host, format);
    const before = readFileSync(imageOf(chain.older));
    using _reader = await useImage(imageOf(chain.newer), 'read');
    await using parent = await open(imageOf(chain.older));
    for (const name of order) await destroyOnFakeLun(host, chain[name]);
    expect((await parent.stat()).nlink).toBe(0);
    expect((await parent.readFile()).equals(before)).toBe(true);
  });

  it("an admin's hard link keeps the data of a destroyed volume", async () => {
    using host = new VolumeHost();
    const { volume } = await makeSrWithChain(host, format);
    const link = join(host.path, 'kept');
    linkSync(imageOf(volume), link);
    const before = readFileSync(link);
    await destroyOnFakeLun(host, volume);
    expect(readFileSync(link).equals(before)).toBe(true);
  });
});

const rounds = Number(process.env.GFS2_SR_HAMMER_ROUNDS ?? 100);

it(`a reader that locks a chain during its removal gets all data or is refused, in ${rounds} rounds`, {
  ...long,
  timeout: rounds * 10_000,
}, async () => {
  using host = new VolumeHost();
  const sr = await host.makeSr({ 'image-format': 'qcow2' });
  using reader = fork(join(import.meta.dirname, 'chain-reader.ts'), {
    env: { ...process.env, GFS2_SR_RUN_DIR: join(host.folder, 'other host') },
  });
  const outcomes = new Set<string>();
  // The reader's times follow the shortest round, so that both processes meet on any machine.
  let shortest = 1_000;
  for (let round = 0; round < rounds; round++) {
    const { older, newer, volume } = await makeChain(host, sr);
    const checksums = Object.fromEntries(
      [newer, older].map(imageOf).map((file) => [file, crc32(readFileSync(file))]),
    );
    const answered = once(reader, 'message');
    // A call waits for a short reader. One that outlasts the calls can have its parent removed.
    const outlasts = round % 3 === 0;
    const [delay, pause] = [Math.random() * shortest, outlasts ? undefined : Math.random() * shortest];
    reader.send({ file: imageOf(newer), delay, pause } satisfies Read);
    const start = performance.now();
    const refused = await destroyInAnyOrder(host, [older, newer, volume]);
    shortest = Math.min(shortest, performance.now() - start);
    if (outlasts) reader.send('read');
    const [seen] = (await answered) as [Seen];
    if ('checksums' in seen) expect(seen.checksums).toEqual(checksums);
    else expect(['ImageMissing', 'ENOENT', 'VolumeInUse']).toContain(seen.refusal);
    outcomes.add('checksums' in seen ? 'read' : 'refused');
    for (const each of refused) await destroyOnFakeLun(host, each);
  }
  expect(outcomes).toEqual(new Set(['read', 'refused']));
});

/** Returns the volumes that were in use. */
async function destroyInAnyOrder(host: VolumeHost, volumes: readonly Volume[]): Promise<readonly Volume[]> {
  const drawn = volumes.map((volume) => ({ volume, place: Math.random() }));
  const refused: Volume[] = [];
  for (const { volume } of drawn.toSorted((one, other) => one.place - other.place)) {
    await destroyOnFakeLun(host, volume).catch((error: Error) => {
      if (error.name !== 'VolumeInUse') throw error;
      refused.push(volume);
    });
  }
  return refused;
}
