/** Disks that released versions started: this version stops and snapshots them, and upgrades their SR. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { diskProcesses, Host, isFree, loopsBelow } from '../datapath/host.ts';
import { collectGarbage } from '../gc/collector.ts';
import { gfs2Sr } from '../support/command-line.ts';
import { checkConsistent } from '../support/consistency.ts';
import { read } from '../support/disk.ts';
import { makeEarlier } from '../support/earlier-sr.ts';
import { Guest } from '../support/guest.ts';
import { long } from '../support/long.ts';
import { ReleasedDatapath } from '../support/released-datapath.ts';
import { mountSmallStorage } from '../support/small-storage.ts';
import { imageOf, VolumeHost } from '../support/volume-host.ts';

const MiB = 1 << 20;
const domain = '5';

let released: ReleasedDatapath;
beforeAll(() => {
  released = new ReleasedDatapath();
});
afterAll(() => released[Symbol.dispose]());

it.each([
  { version: 'e09d01e', format: 'qcow2', srFormat: 3 },
  { version: 'e09d01e', format: 'raw', srFormat: 3 },
  { version: '1b7f3fa', format: 'qcow2', srFormat: 4 },
  { version: '1b7f3fa', format: 'raw', srFormat: 4 },
])('a disk in $format that $version runs', long, async ({ version, format, srFormat }) => {
  using host = new VolumeHost();
  const sr = await host.makeSr({ 'image-format': format });
  const { key } = await host.makeVolume(BigInt(4 * MiB));
  if (srFormat < 4) makeEarlier(host.path, srFormat);
  const stat = () => host.call('Volume.stat', { sr, key });
  const snapshot = () => host.call('Volume.snapshot', { sr, key });
  const upgrade = () => gfs2Sr(['sr', 'upgrade', sr, '--yes'], host.environment);

  const scheme = `${format}+file`;
  const image = imageOf(await stat());
  // The names of disks had no uuid at first.
  const [today = ''] = (await stat()).uri;
  const uri = version === 'e09d01e' ? `${scheme}://${image}` : today;
  const { implementations } = await released.call(
    version,
    scheme,
    'Datapath.attach',
    { uri, domain },
    host.environment,
  );
  await released.call(version, scheme, 'Datapath.activate', { uri, domain }, host.environment);
  const device = implementations.flatMap((each) =>
    each[0] === 'Nbd' ? [each[1].uri] : each[0] === 'BlockDevice' ? [each[1].path] : [],
  );
  const guest = new Guest(device[0] ?? '');
  await guest.write(1, 0);

  expect((await host.failure('SR.detach', { sr })).params[0]).toBe('VolumeInUse');
  if (srFormat < 4) {
    // The disk may go on until its VM is shut down.
    expect((await host.failure('Volume.snapshot', { sr, key })).params[0]).toBe('SROutdated');
    expect(await upgrade()).toMatchObject({ exitCode: 1, stdout: expect.stringContaining(key) });
  } else if (format === 'qcow2') {
    const before = await snapshot();
    await guest.write(2, 0);
    expect(read(before)[0]).toBe(1);
    await guest.write(1, 0);
  }
  await guest.write(3, MiB);
  await guest.leave();

  const disks = new Host(host.environment.GFS2_SR_RUN_DIR, scheme);
  await disks.call('Datapath.deactivate', { uri: (await stat()).uri[0] ?? '', domain });
  await disks.call('Datapath.detach', { uri: (await stat()).uri[0] ?? '', domain });
  expect([...diskProcesses(host.folder), ...loopsBelow(host.folder)]).toEqual([]);
  expect(isFree(imageOf(await stat()))).toBe(true);

  expect(await upgrade()).toMatchObject({ exitCode: 0 });
  const bytes = read(await snapshot());
  expect([bytes[0], bytes[MiB]]).toEqual([1, 3]);
  checkConsistent(host);
  await host.call('SR.detach', { sr });
});

it(
  'a disk that 1b7f3fa has paused resumes after a merge, and its next pause lets it read',
  long,
  async () => {
    using host = new VolumeHost();
    const storage = mountSmallStorage(join(host.folder, 'storage'), host.path, 512);
    host.defer(storage.unmount);
    const sr = await host.makeSr();
    const {
      key,
      uri: [uri = ''],
    } = await host.makeVolume(BigInt(128 * MiB));
    const disks = new Host(host.environment.GFS2_SR_RUN_DIR, 'qcow2+file');
    await released.call('1b7f3fa', 'qcow2+file', 'Datapath.activate', { uri, domain }, host.environment);
    const guest = new Guest(await disks.socket(uri));
    const snapshots: string[] = [];
    for (const byte of [1, 2]) {
      // The merge makes the parent's file longer than the process knows it.
      await guest.write(byte, 0, (40 + 2 * byte) * MiB);
      snapshots.push((await host.call('Volume.snapshot', { sr, key })).key);
    }
    const health = async (): Promise<string> => (await host.call('SR.stat', { sr })).health[1];
    const pause = async (): Promise<void> => {
      storage.leave(24);
      await vi.waitFor(async () => expect(await health()).toContain('paused on this host'), 60_000);
    };
    await pause();
    const watcher = (): string => readFileSync(join(disks.run, 'free-space/watcher'), 'utf8');
    const outdated = watcher();
    await host.call('Volume.destroy', { sr, key: snapshots[0] ?? '' });
    while (host.images().length > 2) await collectGarbage(host);
    expect(watcher()).not.toBe(outdated);
    await vi.waitFor(async () => expect(await health()).toBe(''), 60_000);
    storage.makeRoom();
    await pause();
    await guest.expect(2, 0, 44 * MiB);
    await guest.leave();
    await disks.call('Datapath.deactivate', { uri, domain });
    storage.makeRoom();
    expect(
      read(await host.call('Volume.stat', { sr, key }))
        .subarray(0, 44 * MiB)
        .equals(Buffer.alloc(44 * MiB, 2)),
    ).toBe(true);
    checkConsistent(host);
  },
);
