/** An older copy of the catalog that somebody has put back: every call notices, and a repair loses no block. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  copyFileSync,
  existsSync,
  readdirSync,
  readFileSync,
  rmSync,
  truncateSync,
  utimesSync,
} from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import type { Volume } from '../../src/smapi/interface.ts';
import { runningFaultPoints } from '../../volume/trees/fault-points.ts';
import { collectGarbage, runCollector } from '../gc/collector.ts';
import { gfs2Sr } from '../support/command-line.ts';
import { checkConsistent } from '../support/consistency.ts';
import { eachPoint } from '../support/crash-matrix.ts';
import { fill, runs } from '../support/disk.ts';
import type { Guest } from '../support/guest.ts';
import { Guests } from '../support/guests.ts';
import { VolumeHost } from '../support/volume-host.ts';
import type { Ended } from '../support/xapi.ts';

// Many processes each.
vi.setConfig({ testTimeout: 300_000 });

const MiB = 1 << 20;

let host: VolumeHost;
let guests: Guests;
let sr: string;
beforeEach(() => {
  host = new VolumeHost();
  guests = new Guests(host);
  sr = host.uuid;
});
afterEach(() => {
  const left = guests.kill();
  host[Symbol.dispose]();
  expect(left).toEqual([]);
});

const catalog = (): string => join(host.path, 'catalog.sqlite');
const copy = (): string => join(host.folder, 'copy.sqlite');
const keep = (): void => copyFileSync(catalog(), copy());
const putBack = (): void => copyFileSync(copy(), catalog());
const run = (...words: readonly string[]): Promise<Ended> => gfs2Sr(words, host.environment);
const backups = (): readonly string[] => readdirSync(join(host.path, 'backups'));

/** Lets the next change make a backup. */
function age(): void {
  const then = new Date(Date.now() - 7_200_000);
  utimesSync(join(host.path, 'backups'), then, then);
}

/** What the first blocks of four mebibytes of each volume consist of, by key, but for one whose disk runs. */
async function contents(except?: Volume): Promise<ReadonlyMap<string, string>> {
  const volumes = await host.call('SR.ls', { sr });
  return new Map(volumes.flatMap((each) => (each.key === except?.key ? [] : [[each.key, runs(each)]])));
}

async function expectRefused(volume: Volume): Promise<void> {
  const images = host.images();
  const before = readFileSync(catalog());
  const { key } = volume;
  const failures = await Promise.all([
    host.failure('SR.ls', { sr }),
    host.failure('SR.set_name', { sr, new_name: 'a name' }),
    host.failure('SR.destroy', { sr }),
    host.failure('Volume.stat', { sr, key }),
    host.failure('Volume.snapshot', { sr, key }),
    host.failure('Volume.destroy', { sr, key }),
  ]);
  for (const { params } of failures) {
    expect(params).toEqual([
      'CatalogDamaged',
      expect.stringMatching(
        new RegExp(
          `is an older copy that was restored: it has seen \\d+ of \\d+ changes\\. .* run "gfs2-sr sr repair ${sr}" `,
        ),
      ),
    ]);
  }
  expect((await host.call('SR.stat', { sr })).health[0]).toBe('Unreachable');
  expect((await runCollector(host)).exitCode).not.toBe(0);
  expect(await host.attachSr()).toBe(sr);
  expect(host.images()).toEqual(images);
  expect(readFileSync(catalog())).toEqual(before);
}

/** The same, by one call. */
async function expectOlder(): Promise<void> {
  expect((await host.failure('SR.ls', { sr })).params).toEqual([
    'CatalogDamaged',
    expect.stringContaining('is an older copy that was restored'),
  ]);
}

async function repair(): Promise<string> {
  const { exitCode, stdout, stderr } = await run('sr', 'repair', sr, '--yes');
  expect([stderr, exitCode]).toEqual(['', 0]);
  expect(stdout).toMatch(
    /^The catalog in .* cannot be used \(it is an older copy that was restored: .*\); repair makes it again /,
  );
  expect(stdout).toMatch(/^The SR is in order now\.$/m);
  return stdout;
}

/** What may have happened since the copy was made. */
interface Change {
  readonly name: string;
  readonly format?: 'raw';
  /** Does it, to a volume, the first of its snapshots, and another volume. */
  readonly make: (volume: Volume, snapshot: Volume, other: Volume) => Promise<void>;
}

async function collect(snapshot: Volume): Promise<void> {
  await host.call('Volume.destroy', { sr, key: snapshot.key });
  expect(await collectGarbage(host)).toMatch(/: [1-9]\d* images? merged/);
}

const whileRunning: readonly Change[] = [
  {
    name: 'a snapshot',
    make: async ({ key }) => {
      await host.call('Volume.snapshot', { sr, key });
    },
  },
  {
    name: 'a clone',
    make: async ({ key }) => {
      await host.call('Volume.clone', { sr, key });
    },
  },
  { name: 'a merge', make: (_, snapshot) => collect(snapshot) },
  {
    name: 'several snapshots, a merge and removals',
    make: async ({ key }, snapshot, other) => {
      const passing = await host.call('Volume.snapshot', { sr, key });
      await host.call('Volume.destroy', { sr, key: other.key });
      await host.call('Volume.snapshot', { sr, key });
      await host.call('Volume.destroy', { sr, key: passing.key });
      await collect(snapshot);
    },
  },
];

const whileStopped: readonly Change[] = [
  ...whileRunning,
  { name: 'a merge into a raw image', format: 'raw', make: (_, snapshot) => collect(snapshot) },
  {
    name: 'a snapshot, and merges of those before it into a raw image',
    format: 'raw',
    make: async ({ key }, snapshot) => {
      const known = await host.call('SR.ls', { sr });
      await host.call('Volume.snapshot', { sr, key });
      for (const each of known.filter(({ read_write }) => !read_write)) {
        if (each.key !== snapshot.key) await host.call('Volume.destroy', { sr, key: each.key });
      }
      await collect(snapshot);
    },
  },
  {
    name: 'a revert',
    make: async ({ key }, snapshot) => {
      await host.call('Volume.revert', { sr, key, snapshot: snapshot.key });
    },
  },
  {
    name: 'a bigger size',
    make: async ({ key }) => {
      await host.call('Volume.resize', { sr, key, new_size: BigInt(8 * MiB) });
    },
  },
  {
    name: 'the removal of volumes',
    make: async (_, __, other) => {
      await host.call('Volume.destroy', { sr, key: other.key });
    },
  },
  {
    name: 'a snapshot, and the removal of the volume',
    make: async ({ key }, snapshot, other) => {
      const late = await host.call('Volume.snapshot', { sr, key: other.key });
      await host.call('Volume.destroy', { sr, key: other.key });
      await host.call('Volume.clone', { sr, key: late.key });
      await host.call('Volume.clone', { sr, key: snapshot.key });
      await host.call('Volume.snapshot', { sr, key });
    },
  },
];

/** A volume with two snapshots, the first of them, and a volume without. */
async function makeVolumes(format: 'raw' | 'qcow2' = 'qcow2'): Promise<readonly [Volume, Volume, Volume]> {
  await host.makeSr({ 'image-format': format });
  const volume = await host.makeVolume(BigInt(4 * MiB));
  fill(volume, 1, 0, 65_536);
  const snapshot = await host.call('Volume.snapshot', { sr, key: volume.key });
  fill(await guests.stat(volume), 2, MiB, 65_536);
  await host.call('Volume.snapshot', { sr, key: volume.key });
  const other = await host.makeVolume(BigInt(4 * MiB));
  fill(other, 7, 0, 65_536);
  return [volume, snapshot, other];
}

async function expectInOrder(): Promise<void> {
  expect((await run('sr', 'check', sr)).stdout).toBe('The SR is in order.\n');
  checkConsistent(host);
}

async function expectBlocks(guest: Guest, bytes: readonly number[]): Promise<void> {
  for (const [index, byte] of bytes.entries()) await guest.expect(byte, index * MiB);
}

eachPoint(whileRunning, ({ name }) => name, { index: 0, of: 2 })(
  'one of before $name is repaired under a guest',
  async ({ make }) => {
    const [volume, snapshot, other] = await makeVolumes();
    const guest = await guests.start(volume);
    keep();
    await make(volume, snapshot, other);
    await guest.write(3, 2 * MiB);
    const before = await contents(volume);
    putBack();
    expect((await host.failure('SR.detach', { sr })).params[0]).toBe('CatalogDamaged');
    await repair();
    await expectBlocks(guest, [1, 2, 3, 0]);
    expect(await contents(volume)).toEqual(before);
    const late = await host.call('Volume.snapshot', { sr, key: volume.key });
    await guest.write(4, 3 * MiB);
    expect(await guests.content(late)).toEqual([1, 2, 3, 0]);
    await guests.stop(volume, guest);
    const again = await guests.start(volume);
    await expectBlocks(again, [1, 2, 3, 4]);
    await guests.stop(volume, again);
    await expectInOrder();
  },
);

eachPoint(whileStopped, ({ name }) => name, { index: 0, of: 2 })(
  'one of before $name is repaired with all volumes and their data',
  async ({ make, format }) => {
    const [volume, snapshot, other] = await makeVolumes(format);
    keep();
    await make(volume, snapshot, other);
    fill(await guests.stat(volume), 3, 2 * MiB, 65_536);
    const before = await contents();
    putBack();
    await repair();
    expect(await contents()).toEqual(before);
    await collectGarbage(host);
    expect(await contents()).toEqual(before);
    await expectInOrder();
  },
);

describe('an older catalog', () => {
  it('is refused by every call, which change nothing', async () => {
    const [volume] = await makeVolumes();
    keep();
    await host.call('Volume.snapshot', { sr, key: volume.key });
    putBack();
    await expectRefused(volume);
    const told = await run('sr', 'check', sr);
    expect(told.stdout).toMatch(
      /^The catalog in .* cannot be used \(it is an older copy that was restored: /,
    );
    expect(told.exitCode).toBe(1);
  });

  it('gives way to a backup that is newer', async () => {
    const [volume, snapshot] = await makeVolumes();
    keep();
    await host.call('Volume.set_name', { sr, key: snapshot.key, new_name: 'later' });
    age();
    await host.call('Volume.set', { sr, key: volume.key, k: 'a', v: 'b' });
    await host.call('Volume.snapshot', { sr, key: volume.key });
    putBack();
    expect(await repair()).toMatch(/makes it again from the backup /);
    expect((await guests.stat(snapshot)).name).toBe('later');
    checkConsistent(host);
    // What was there is kept, and is refused where it is put back once more.
    putBack();
    await expectOlder();
  });

  it('is known by its backups where nothing else says so, as on an SR of an earlier version', async () => {
    const [volume] = await makeVolumes();
    keep();
    age();
    await host.call('Volume.snapshot', { sr, key: volume.key });
    truncateSync(join(host.path, 'locks/catalog'), 0);
    await host.call('SR.ls', { sr });
    putBack();
    await expectOlder();
    await repair();
    checkConsistent(host);
  });

  it('is left as it is beside the hot journal of the newer one', async () => {
    const [volume] = await makeVolumes();
    const { key } = volume;
    for (const k of ['a', 'b', 'c', 'd']) await host.call('Volume.set', { sr, key, k, v: 'x'.repeat(5000) });
    keep();
    await host.call('Volume.snapshot', { sr, key });
    const before = await contents();
    const script = `
      const { DatabaseSync } = require('node:sqlite');
      const database = new DatabaseSync(process.argv[1]);
      database.exec("PRAGMA journal_mode = PERSIST; PRAGMA cache_size = 1; BEGIN; UPDATE volumes SET name = hex(randomblob(9000))");
      process.kill(process.pid, 'SIGKILL');`;
    await once(spawn(process.execPath, ['-e', script, catalog()]), 'close');
    expect(readFileSync(`${catalog()}-journal`)[0]).not.toBe(0);
    putBack();
    await expectOlder();
    await repair();
    expect(await contents()).toEqual(before);
    expect((await guests.stat(volume)).keys).toMatchObject({ d: 'x'.repeat(5000) });
    checkConsistent(host);
  });

  it('is none that is put back before anything has changed, nor one that a person has edited', async () => {
    const [volume] = await makeVolumes();
    keep();
    await host.call('SR.ls', { sr });
    putBack();
    const { DatabaseSync } = await import('node:sqlite');
    const database = new DatabaseSync(catalog());
    database.exec("PRAGMA journal_mode = PERSIST; UPDATE volumes SET name = 'edited'");
    database.close();
    expect((await guests.stat(volume)).name).toBe('edited');
    expect((await run('sr', 'check', sr)).exitCode).toBe(0);
  });

  it('is none of a new SR, where one was destroyed half-way in the same folder', async () => {
    await makeVolumes();
    await host.die('destroy.catalog', 'SR.destroy', { sr });
    expect(existsSync(join(host.path, 'locks/catalog'))).toBe(true);
    const next = new VolumeHost();
    host.defer(() => next[Symbol.dispose]());
    const configuration = await next.call('SR.create', {
      uuid: next.uuid,
      configuration: { provider: 'path', path: host.path },
      name: 'the next',
      description: '',
    });
    await next.call('SR.attach', { configuration });
    expect(await next.call('SR.ls', { sr: next.uuid })).toEqual([]);
    await next.call('SR.destroy', { sr: next.uuid });
    await host.call('SR.destroy', { sr });
  });

  it('is refused also after its counter has begun anew', async () => {
    const [volume] = await makeVolumes();
    const { setChangeCount } = await import('../../volume/catalog/change-count.ts');
    setChangeCount(catalog(), 2 ** 32 - 2);
    truncateSync(join(host.path, 'locks/catalog'), 0);
    for (const name of backups()) rmSync(join(host.path, 'backups', name));
    await host.call('Volume.set', { sr, key: volume.key, k: 'a', v: 'b' });
    keep();
    for (const v of ['c', 'd', 'e']) await host.call('Volume.set', { sr, key: volume.key, k: 'a', v });
    expect((await guests.stat(volume)).keys).toMatchObject({ a: 'e' });
    age();
    await host.call('Volume.snapshot', { sr, key: volume.key });
    expect(backups().some((name) => /^catalog-000000000\d\.sqlite$/.test(name))).toBe(true);
    putBack();
    await expectOlder();
    await repair();
    expect((await guests.stat(volume)).keys).toMatchObject({ a: 'e' });
  });
});

eachPoint(['repair.built', 'repair.journal', 'repair.catalog', 'repair.rows'], String, { index: 0, of: 2 })(
  'a repair of one that is killed after %s is completed by the next',
  async (fault) => {
    const [volume] = await makeVolumes();
    const guest = await guests.start(volume);
    keep();
    await host.call('Volume.snapshot', { sr, key: volume.key });
    // Leaves a second name of the disk's image, and one that builds on it.
    await host.die('live-snapshot.made', 'Volume.snapshot', { sr, key: volume.key });
    await guest.write(3, 2 * MiB);
    putBack();
    const died = await gfs2Sr(['sr', 'repair', sr, '--yes'], { ...host.environment, GFS2_SR_FAULT: fault });
    expect(died.signal).toBe('SIGKILL');
    expect((await run('sr', 'repair', sr, '--yes')).exitCode).toBe(0);
    await expectBlocks(guest, [1, 2, 3, 0]);
    await guests.stop(volume, guest);
    expect(await guests.content(volume)).toEqual([1, 2, 3, 0]);
    expect(await host.call('SR.ls', { sr })).toHaveLength(5);
    await expectInOrder();
  },
);

eachPoint(runningFaultPoints['live-snapshot'], String, { index: 0, of: 3 })(
  'one of before a snapshot that was killed after %s is repaired under the guest',
  async (fault) => {
    const [volume] = await makeVolumes();
    const guest = await guests.start(volume);
    keep();
    await host.die(fault, 'Volume.snapshot', { sr, key: volume.key });
    await guest.write(3, 2 * MiB);
    putBack();
    await repair();
    await expectBlocks(guest, [1, 2, 3, 0]);
    await guest.write(4, 3 * MiB);
    await guests.stop(volume, guest);
    // What could not be done while the disk ran.
    expect((await run('sr', 'repair', sr, '--yes')).exitCode).toBe(0);
    const again = await guests.start(volume);
    await expectBlocks(again, [1, 2, 3, 4]);
    await guests.stop(volume, again);
    await collectGarbage(host);
    expect(await guests.content(volume)).toEqual([1, 2, 3, 4]);
    await expectInOrder();
  },
);
