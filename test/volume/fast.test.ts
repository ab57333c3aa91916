/** Fast disks take their full size, and keep it. Scenario fast-disks of the lab has their snapshots while they run. */
import { copyFileSync, mkdtempSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import type { Volume } from '../../src/smapi/interface.ts';
import { convertFaultPoints, imageFaultPoints } from '../../volume/trees/fault-points.ts';
import { collectGarbage } from '../gc/collector.ts';
import { useSr } from '../gc/use-sr.ts';
import { gfs2Sr } from '../support/command-line.ts';
import { checkConsistent } from '../support/consistency.ts';
import { fill, formatOf, runs } from '../support/disk.ts';
import { long } from '../support/long.ts';
import { mountSmallStorage } from '../support/small-storage.ts';
import { imageOf, VolumeHost } from '../support/volume-host.ts';
import type { Ended } from '../support/xapi.ts';

const MiB = 2 ** 20;
const size = 24 * MiB;
const sr = useSr();
const fastSr = { 'disk-type': 'fast' };
const content = `7x${MiB} 0x${size - MiB}`;

const spaceOf = (volume: Volume): number => statSync(imageOf(volume)).blocks * 512;

async function convert({ key }: Pick<Volume, 'key'>, type: string, fault = ''): Promise<Ended> {
  return await gfs2Sr(['volume', 'convert', key, '--to', type], {
    ...sr.host.environment,
    GFS2_SR_FAULT: fault,
  });
}

async function makeWritten(configuration = {}): Promise<Volume> {
  await sr.host.makeSr(configuration);
  const volume = await sr.host.makeVolume(BigInt(size));
  fill(volume, 7, 0, MiB);
  return volume;
}

async function expectFast(volume: Volume, bytes = size): Promise<void> {
  const now = await sr.guests.stat(volume);
  expect(formatOf(now)).toBe('raw');
  expect(spaceOf(now)).toBeGreaterThanOrEqual(bytes);
  expect(now.physical_utilisation).toBeGreaterThanOrEqual(bytes);
}

it('a new disk takes its full size, also after growth and garbage collection', async () => {
  const volume = await makeWritten({ 'disk-type': ' Fast ', 'preferred-image-formats': 'qcow2' });
  await expectFast(volume);
  // Stored zeros would be given back in a thin disk.
  writeFileSync(imageOf(volume), Buffer.alloc(size), { flag: 'r+' });
  await sr.host.call('Volume.resize', { sr: sr.host.uuid, key: volume.key, new_size: BigInt(2 * size) });
  await collectGarbage(sr.host);
  await expectFast(volume, 2 * size);
  expect(runs(volume)).toBe(`0x${2 * size}`);
});

it('copies and imports into the SR are fast disks', async () => {
  using thin = new VolumeHost();
  Object.assign(thin.environment, sr.host.environment);
  await Promise.all([sr.host.makeSr(fastSr), thin.makeSr()]);
  const source = await thin.makeVolume(BigInt(size));
  fill(source, 7, 0, MiB);
  await thin.call('Volume.copy', { sr: thin.uuid, key: source.key, dest_sr: sr.host.uuid });
  const folder = mkdtempSync(join(thin.folder, 'disks-'));
  copyFileSync(imageOf(source), join(folder, 'disk.qcow2'));
  expect(
    await gfs2Sr(['sr', 'import', folder, '--to', sr.host.uuid, '--yes'], sr.host.environment),
  ).toMatchObject({
    exitCode: 0,
  });
  const volumes = await sr.host.call('SR.ls', { sr: sr.host.uuid });
  expect(volumes.map(runs)).toEqual([content, content]);
  for (const volume of volumes) await expectFast(volume);
});

it('a device-config that contradicts itself is refused', async () => {
  await expect(sr.host.makeSr({ ...fastSr, 'image-format': 'qcow2' })).rejects.toThrow('fast disks are raw');
  await expect(sr.host.makeSr({ 'disk-type': 'quick' })).rejects.toThrow('write thin or fast');
});

it('a disk or a growth without space is refused, and takes none', async () => {
  const { host } = sr;
  const storage = mountSmallStorage(join(host.folder, 'storage'), host.path, 512);
  host.defer(storage.unmount);
  const volume = await makeWritten(fastSr);
  const [free, tooMuch] = [storage.free(), BigInt(Math.floor(storage.free() - 8) * MiB)];
  await expect(host.makeVolume(tooMuch)).rejects.toThrow('above the headroom of running disks');
  const growth = { sr: host.uuid, key: volume.key, new_size: BigInt(size) + tooMuch };
  await expect(host.call('Volume.resize', growth)).rejects.toThrow('above the headroom of running disks');
  expect(storage.free()).toBeGreaterThan(free - 1);
  checkConsistent(host);
});

it('a killed Volume.create leaves a whole fast disk, or none', async () => {
  const { host } = sr;
  await host.makeSr(fastSr);
  for (const point of [...imageFaultPoints.create, 'create.filled']) {
    await host.die(point, 'Volume.create', {
      sr: host.uuid,
      name: point,
      description: '',
      size: BigInt(size),
      sharable: false,
    });
  }
  await collectGarbage(host);
  const volumes = await host.call('SR.ls', { sr: host.uuid });
  expect(volumes.map(({ name }) => name)).toEqual(['create.rows']);
  await expectFast(volumes[0] as Volume);
  checkConsistent(host);
});

it('a disk is converted both ways, and keeps its snapshots', async () => {
  const volume = await makeWritten();
  const snapshot = await sr.snapshot(volume);
  fill(await sr.guests.stat(volume), 8, MiB, MiB);
  const changed = `7x${MiB} 8x${MiB} 0x${size - 2 * MiB}`;
  expect((await convert(volume, 'fast')).stdout).toContain('is fast now');
  await expectFast(volume);
  expect(runs(await sr.guests.stat(volume))).toBe(changed);
  expect((await convert(volume, 'FAST')).stdout).toContain('is fast already');
  expect((await convert(volume, 'thin')).stdout).toContain('is thin now');
  const thin = await sr.guests.stat(volume);
  expect([formatOf(thin), runs(thin)]).toEqual(['qcow2', changed]);
  expect(spaceOf(thin)).toBeLessThan(4 * MiB);
  expect(runs(await sr.guests.stat(snapshot))).toBe(content);
  checkConsistent(sr.host);
});

it('a sparse raw disk becomes fast in its place', async () => {
  const volume = await makeWritten({ 'image-format': 'raw' });
  expect(await convert(volume, 'fast')).toMatchObject({ exitCode: 0 });
  expect((await sr.guests.stat(volume)).uri).toEqual(volume.uri);
  await expectFast(volume);
  expect(runs(volume)).toBe(content);
});

it('running disks, snapshots and disks with limits are not converted', async () => {
  const volume = await makeWritten();
  const refusal = async (refused: Volume): Promise<string> => {
    const { exitCode, stderr } = await convert(refused, 'fast');
    expect(exitCode).not.toBe(0);
    return stderr.replaceAll(/\s+/g, ' ');
  };
  expect(await refusal(await sr.snapshot(volume))).toContain('is a snapshot');
  const guest = await sr.guests.start(volume);
  expect(await refusal(volume)).toContain('in use');
  await sr.guests.stop(volume, guest);
  await gfs2Sr(['volume', 'limit', volume.key, '--requests', '100'], sr.host.environment);
  expect(await refusal(volume)).toContain('has limits');
  expect(formatOf(await sr.guests.stat(volume))).toBe('qcow2');
});

it('a killed conversion leaves the disk whole and writable', long, async () => {
  const volume = await makeWritten();
  for (const point of convertFaultPoints) {
    const type = formatOf(await sr.guests.stat(volume)) === 'raw' ? 'thin' : 'fast';
    expect((await convert(volume, type, point)).signal, point).toBe('SIGKILL');
    await sr.guests.stop(volume, await sr.guests.start(volume));
    expect(runs(await sr.guests.stat(volume)), point).toBe(content);
  }
  await collectGarbage(sr.host);
  checkConsistent(sr.host);
});

it('two conversions and a snapshot at once lose nothing', { ...long, timeout: 600_000 }, async () => {
  const volume = await makeWritten();
  for (let round = 0; round < 40; round++) {
    const snapshot = sr
      .snapshot(volume)
      .catch((error: unknown) => void expect(String(error)).toContain('in use'));
    const ended = await Promise.all([convert(volume, 'fast'), convert(volume, 'thin')]);
    for (const { exitCode, stderr } of ended) if (exitCode !== 0) expect(stderr).toMatch(/in\s+use/);
    const taken = await snapshot;
    for (const each of taken === undefined ? [volume] : [volume, taken])
      expect(runs(await sr.guests.stat(each))).toBe(content);
    if (taken !== undefined) await sr.destroy(taken);
  }
  await collectGarbage(sr.host);
  checkConsistent(sr.host);
});
