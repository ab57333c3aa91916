/** When a shared SR frees the blocks of removed images. A directory is the fake for gfs2; scenario power-off has the real one. */
import { linkSync, readFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import type { Volume } from '../../src/smapi/interface.ts';
import { destroyVolume } from '../../volume/calls/volume-destroy.ts';
import { fill } from '../support/disk.ts';
import { useImage } from '../support/image-user.ts';
import { imageOf, VolumeHost } from '../support/volume-host.ts';

const size = 1 << 20;

async function destroyOnFakeLun({ path, uuid }: VolumeHost, { key }: Volume): Promise<void> {
  await destroyVolume({ path, uuid, provider: 'iscsi', configuration: {}, name: '', description: '' }, key);
}

/** Makes a volume with two snapshots. Each of the three has an image with data. */
async function makeChain(host: VolumeHost, format: string) {
  const sr = await host.makeSr({ 'image-format': format });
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
    const { older, newer, volume } = await makeChain(host, format);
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
    const chain = await makeChain(host, format);
    const before = readFileSync(imageOf(chain.older));
    using _reader = await useImage(imageOf(chain.newer), 'read');
    await using parent = await open(imageOf(chain.older));
    for (const name of order) await destroyOnFakeLun(host, chain[name]);
    expect((await parent.stat()).nlink).toBe(0);
    expect((await parent.readFile()).equals(before)).toBe(true);
  });

  it("an admin's hard link keeps the data of a destroyed volume", async () => {
    using host = new VolumeHost();
    const { volume } = await makeChain(host, format);
    const link = join(host.path, 'kept');
    linkSync(imageOf(volume), link);
    const before = readFileSync(link);
    await destroyOnFakeLun(host, volume);
    expect(readFileSync(link).equals(before)).toBe(true);
  });
});
