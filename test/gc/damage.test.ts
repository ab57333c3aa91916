/** Damage is found, kept, and named until it is over. */
import { closeSync, openSync, readFileSync, statSync, truncateSync, writeFileSync, writeSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import type { Volume } from '../../src/smapi/interface.ts';
import { killDiskProcesses } from '../datapath/host.ts';
import { gfs2Sr } from '../support/command-line.ts';
import { fill } from '../support/disk.ts';
import { imageOf } from '../support/volume-host.ts';
import { collectGarbage, runCollector } from './collector.ts';
import { useSr } from './use-sr.ts';

const MiB = 2 ** 20;
const sr = useSr();

/** The sentences of one kind in `gfs2-sr`. Each must be in SR.stat, too. */
async function problems(kind: string): Promise<readonly string[]> {
  const { host } = sr;
  const { stdout } = await gfs2Sr(['--json'], { ...host.environment, GFS2_SR_DEADLINE_MS: '50000' });
  const all = (JSON.parse(stdout) as { problems: readonly { kind: string; sentence: string }[] }).problems;
  const sentences = all.filter((problem) => problem.kind === kind).map(({ sentence }) => sentence);
  const { health } = await host.call('SR.stat', { sr: host.uuid });
  for (const sentence of sentences) expect(health[1]).toContain(sentence);
  return sentences;
}

/** Makes the entry of the fourth cluster lead to the L1 table, as a bad write of an array can. */
function spoilTable(file: string): void {
  const bytes = readFileSync(file);
  const l1 = bytes.readBigUInt64BE(40);
  const l2 = Number(bytes.readBigUInt64BE(Number(l1)) & 0xfffffffffffe00n);
  const entry = Buffer.alloc(8);
  entry.writeBigUInt64BE((1n << 63n) | l1);
  const fd = openSync(file, 'r+');
  writeSync(fd, entry, 0, 8, l2 + 3 * 16);
  closeSync(fd);
}

/** A disk with data in its snapshot and in its own image. */
async function makeTree(format: string): Promise<{ volume: Volume; snapshot: Volume; base: string }> {
  await sr.host.makeSr({ 'image-format': format });
  const volume = await sr.host.makeVolume(BigInt(16 * MiB));
  fill(volume, 1, 0, 4 * MiB + 8192);
  const snapshot = await sr.snapshot(volume);
  fill(await sr.guests.stat(volume), 2, 8 * MiB, MiB);
  return { volume, snapshot, base: imageOf(snapshot) };
}

describe.each([
  ['qcow2', 2 * MiB],
  ['qcow2', 4096],
  ['raw', 14 * MiB],
])('a frozen image in %s that has lost %i bytes', (format, lost) => {
  it('is refused, takes no merge, and is a problem until it is restored', async () => {
    const { host, guests } = sr;
    const { volume, snapshot, base } = await makeTree(format);
    const whole = readFileSync(base);
    truncateSync(base, statSync(base).size - lost);
    await expect(guests.start(volume)).rejects.toThrow(/ImageDamaged.* is truncated/);
    expect((await gfs2Sr(['sr', 'check', host.uuid], host.environment)).exitCode).toBe(1);
    await sr.destroy(snapshot);
    expect((await runCollector(host)).exitCode).toBe(1);
    expect(readFileSync(base).equals(whole.subarray(0, -lost))).toBe(true);
    expect(await problems('damage')).toEqual([expect.stringMatching(`${volume.key}.*${base} is truncated`)]);
    writeFileSync(base, whole);
    await runCollector(host);
    await collectGarbage(host);
    expect(await problems('damage')).toEqual([]);
    expect(host.images()).toHaveLength(1);
    expect(await guests.content(volume)).toEqual([1, 1, 1, 1]);
  });
});

it('a pass finds an image that is truncated below a running disk', async () => {
  const { volume, base } = await makeTree('qcow2');
  await sr.guests.start(volume);
  await collectGarbage(sr.host);
  expect(await problems('damage')).toEqual([]);
  truncateSync(base, 2 * MiB);
  await collectGarbage(sr.host);
  expect(await problems('damage')).toEqual([expect.stringContaining(volume.key)]);
});

it('nothing is merged into an image with a wrong table', async () => {
  const { volume, snapshot, base } = await makeTree('qcow2');
  spoilTable(base);
  const spoilt = readFileSync(base);
  await sr.destroy(snapshot);
  expect(await runCollector(sr.host)).toMatchObject({
    exitCode: 1,
    stderr: expect.stringContaining('errors in its tables'),
  });
  expect(readFileSync(base).equals(spoilt)).toBe(true);
  expect(await problems('damage')).toEqual([expect.stringContaining(volume.key)]);
});

it('a corrupt image of a running disk is a problem, also after its end, until it is destroyed', async () => {
  const { host, guests } = sr;
  await host.makeSr();
  const volume = await host.makeVolume(BigInt(16 * MiB));
  fill(volume, 1, 0, MiB);
  spoilTable(imageOf(volume));
  const guest = await guests.start(volume);
  await expect(guest.write(5, 3 << 17, 4096)).rejects.toThrow();
  await collectGarbage(host);
  expect(await problems('damage')).toEqual([expect.stringMatching(`${volume.key}.* corrupt`)]);
  expect((await gfs2Sr(['sr', 'check', host.uuid], host.environment)).exitCode).toBe(1);
  await guests.stop(volume, guest);
  await collectGarbage(host);
  expect(await problems('damage')).toEqual([expect.stringMatching(`${volume.key}.* corrupt`)]);
  await sr.destroy(volume);
  expect(await problems('damage')).toEqual([]);
});

it('a merge that keeps failing is a problem until it succeeds', async () => {
  const { host } = sr;
  const { volume, snapshot } = await makeTree('qcow2');
  await sr.destroy(snapshot);
  const broken = `${host.folder}/qemu-img`;
  writeFileSync(broken, '#!/bin/sh\necho "qemu-img: Input/output error" >&2; exit 1\n', { mode: 0o755 });
  const fail = () => runCollector(host, { PATH: `${host.folder}:${process.env.PATH}` });
  expect((await fail()).exitCode).toBe(1);
  expect(await problems('coalescing')).toEqual([]);
  await fail();
  expect(await problems('coalescing')).toEqual([
    expect.stringMatching(`${volume.key}.* 2 times .*Input/output error`),
  ]);
  await collectGarbage(host);
  expect(await problems('coalescing')).toEqual([]);
});

it('a dead disk is a problem until it is released, whatever is done with its volume', async () => {
  const { host, guests } = sr;
  await host.makeSr();
  const volume = await host.makeVolume(BigInt(16 * MiB));
  const guest = await guests.start(volume);
  await guest.write(1, 0);
  await killDiskProcesses(host.folder);
  await collectGarbage(host);
  await sr.snapshot(volume);
  await collectGarbage(host);
  expect(await problems('lost-disk')).toHaveLength(1);
  await guests.stop(volume, guest);
  expect(await problems('lost-disk')).toEqual([]);
});

it('a check says that it has left out a running disk', async () => {
  const { host, guests } = sr;
  await host.makeSr();
  const volume = await host.makeVolume();
  await guests.start(volume);
  const { stdout, exitCode } = await gfs2Sr(['sr', 'check', host.uuid], host.environment);
  expect([exitCode, stdout]).toEqual([0, expect.stringMatching(/is in use by .*were not checked/s)]);
});

it.each(['file', 'preallocate'])(
  'a live snapshot that is killed after it has added the node %s does not hinder the next one',
  async (driver) => {
    const { host, guests } = sr;
    await host.makeSr();
    const volume = await host.makeVolume(BigInt(4 * MiB));
    const guest = await guests.start(volume);
    await guest.write(1, 0);
    await host.die(`live.added-${driver}`, 'Volume.snapshot', { sr: host.uuid, key: volume.key });
    const snapshot = await sr.snapshot(volume);
    await guest.write(2, 0);
    expect(await guests.content(snapshot)).toEqual([1, 0, 0, 0]);
  },
);
