/** Disks that come from an SR of sm while they run: what is written meanwhile and what was there before are two volumes. */
import { execFileSync } from 'node:child_process';
import { globSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import type { Volume } from '../../src/smapi/interface.ts';
import { diskProcesses, Host } from '../datapath/host.ts';
import { collectGarbage } from '../gc/collector.ts';
import { checkConsistent } from '../support/consistency.ts';
import { Guest } from '../support/guest.ts';
import { VolumeHost } from '../support/volume-host.ts';

const MiB = 1 << 20;

let host: VolumeHost;
let disks: Host;
let sr: string;
/** What is written during the move. */
let disk: Volume;
/** What was there before. */
let copied: Volume;

beforeEach(async () => {
  host = new VolumeHost();
  disks = new Host(host.environment.GFS2_SR_RUN_DIR, 'qcow2+file');
  sr = await host.makeSr();
  await move();
});
afterEach(() => host[Symbol.dispose]());

/** As xapi moves a disk, but for its last call, Volume.compose: it goes on where that fails. */
async function move(): Promise<void> {
  disk = await host.makeVolume(BigInt(4 * MiB));
  await host.call('Volume.snapshot', { sr, key: disk.key });
  copied = await host.makeVolume(BigInt(4 * MiB));
  const mirror = { uri: await uriOf(disk), domain: 'MIR123456' };
  await disks.call('Datapath.activate', mirror);
  const socket = await disks.call('Datapath.import_activate', mirror);
  execFileSync('/usr/bin/python3', [join(import.meta.dirname, '../datapath/hand-over.py'), socket]);
  await useAs('CP123456', copied, (guest) => guest.write(1, MiB));
  await disks.call('Datapath.deactivate', mirror);
}

async function uriOf({ key }: Volume): Promise<string> {
  return (await host.call('Volume.stat', { sr, key })).uri[0] ?? '';
}

async function useAs(domain: string, volume: Volume, use: (guest: Guest) => Promise<void>): Promise<void> {
  const uri = await uriOf(volume);
  await disks.call('Datapath.activate', { uri, domain });
  const guest = new Guest(await disks.socket(uri));
  await use(guest);
  await guest.leave();
  await disks.call('Datapath.deactivate', { uri: await uriOf(volume), domain });
}

async function expectAll(guest: Guest): Promise<void> {
  await guest.expect(7, 0);
  await guest.expect(1, MiB);
}

it('a VM that starts has both, where xapi has not put them together', async () => {
  await useAs('7', disk, expectAll);
  await useAs('8', disk, expectAll);
  expect((await host.call('SR.ls', { sr })).map(({ key }) => key)).toEqual([disk.key]);
  checkConsistent(host);
});

it('a VM starts also where xapi has let go of neither', async () => {
  const left = { uri: await uriOf(disk), domain: 'MIR123456' };
  await disks.call('Datapath.activate', left);
  await disks.call('Datapath.activate', { uri: await uriOf(copied), domain: 'CP123456' });
  await useAs('7', disk, expectAll);
  checkConsistent(host);
});

it('what a move has left is ended when nobody has connected to it for long', async () => {
  await disks.call('Datapath.activate', { uri: await uriOf(disk), domain: 'MIR123456' });
  await collectGarbage(host);
  expect(diskProcesses(host.folder)).toHaveLength(1);
  for (const record of globSync(join(host.environment.GFS2_SR_RUN_DIR, 'datapath/*/state.json'))) {
    writeFileSync(record, readFileSync(record, 'utf8').replace(/"takenAt":[\d.]+/, '"takenAt":-1000'));
  }
  await collectGarbage(host);
  expect(diskProcesses(host.folder)).toEqual([]);
});

it('what an earlier move of the disk has left is no part of it', async () => {
  const [earlier, before] = [disk, copied];
  await move();
  await useAs('7', disk, expectAll);
  const refused = await disks.failure('Datapath.activate', { uri: await uriOf(earlier), domain: '8' });
  expect(refused.params[0]).toBe('DiskIncomplete');
  expect((await host.call('SR.ls', { sr })).map(({ key }) => key)).toContain(before.key);
});

it('no VM starts with one alone', async () => {
  await host.call('Volume.destroy', { sr, key: copied.key });
  const refused = await disks.failure('Datapath.activate', { uri: await uriOf(disk), domain: '7' });
  expect(refused.params).toEqual(['DiskIncomplete', expect.stringContaining('Keep this disk')]);
});

it('they are one disk like any other once Volume.compose has succeeded', async () => {
  await host.call('Volume.compose', { sr, key: disk.key, key2: copied.key });
  expect(await uriOf(disk)).not.toContain('move=');
  await useAs('7', disk, expectAll);
});

it.each(['compose.frozen', 'compose.rows'])(
  'a VM starts where Volume.compose was killed after %s',
  async (step) => {
    await host.die(step, 'Volume.compose', { sr, key: disk.key, key2: copied.key });
    await useAs('7', disk, expectAll);
    checkConsistent(host);
  },
);
