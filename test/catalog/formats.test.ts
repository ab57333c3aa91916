/** SRs of earlier formats: they are only read, until an admin upgrades them. */
import {
  closeSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { execa } from 'execa';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { hostUuid } from '../../src/host-uuid.ts';
import { tryLockUnchecked } from '../../src/locks/flock.ts';
import type { Volume } from '../../src/smapi/interface.ts';
import type { AttachedSr } from '../../volume/attached/attached.ts';
import { listKnownFormats, recordKnownFormat } from '../../volume/store/known-formats.ts';
import { upgradeSr } from '../../volume/upgrade/upgrade.ts';
import { Host } from '../datapath/host.ts';
import { gfs2Sr } from '../support/command-line.ts';
import { checkConsistent } from '../support/consistency.ts';
import { makeEarlier } from '../support/earlier-sr.ts';
import { Guests } from '../support/guests.ts';
import { imageOf, VolumeHost } from '../support/volume-host.ts';
import type { Ended } from '../support/xapi.ts';

// Many processes each.
vi.setConfig({ testTimeout: 180_000 });

let host: VolumeHost;
let sr: string;
beforeEach(async () => {
  host = new VolumeHost();
  sr = await host.makeSr();
});
afterEach(() => host[Symbol.dispose]());

const catalog = (): string => join(host.path, 'catalog.sqlite');
const upgrade = (...flags: readonly string[]): Promise<Ended> =>
  gfs2Sr(['sr', 'upgrade', sr, ...flags], host.environment);

/** A volume that has keys, and a snapshot of it. */
async function makeVolumes(): Promise<readonly [Volume, Volume]> {
  const volume = await host.makeVolume();
  await host.call('Volume.set', { sr, key: volume.key, k: 'a', v: 'b' });
  const snapshot = await host.call('Volume.snapshot', { sr, key: volume.key });
  return [await host.call('Volume.stat', { sr, key: volume.key }), snapshot];
}

/** All files of the SR, with their contents and modes. */
function describeFiles(): ReadonlyMap<string, string> {
  const names = readdirSync(host.path, { recursive: true, encoding: 'utf8' }).sort();
  return new Map(
    names.map((name) => {
      const file = join(host.path, name);
      const { mode } = statSync(file);
      return [name, `${mode} ${statSync(file).isFile() ? readFileSync(file, 'base64') : ''}`];
    }),
  );
}

function describeTables(): unknown {
  const database = new DatabaseSync(catalog(), { readOnly: true });
  try {
    const list = (type: string): readonly Record<string, unknown>[] =>
      database.prepare('SELECT name FROM sqlite_schema WHERE type = ? ORDER BY name').all(type);
    const columns = list('table').map(({ name }) => database.prepare(`PRAGMA table_info(${name})`).all());
    const version = database.prepare('PRAGMA user_version').get();
    return { version, tables: list('table'), columns, indices: list('index') };
  } finally {
    database.close();
  }
}

it.each([1, 2, 3])(
  'an SR of format %i stays as it is, whatever reads it at once, until it is upgraded, also by two at once',
  async (format) => {
    const fresh = describeTables();
    const [volume, snapshot] = await makeVolumes();
    const volumes = await host.call('SR.ls', { sr });
    makeEarlier(host.path, format);
    const before = describeFiles();
    const [, stat, check, one, ...lists] = await Promise.all([
      host.attachSr(),
      host.call('SR.stat', { sr }),
      gfs2Sr(['sr', 'check', sr], host.environment),
      host.call('Volume.stat', { sr, key: snapshot.key }),
      host.call('SR.ls', { sr }),
      host.call('SR.ls', { sr }),
    ]);
    for (const list of lists) expect(list).toEqual(volumes);
    expect(one).toEqual(snapshot);
    expect(stat.health).toEqual([
      'Healthy',
      expect.stringContaining(
        `read-only, and no disk can start there. To see the requirements of an upgrade, run "gfs2-sr sr upgrade ${sr}"`,
      ),
    ]);
    expect(check.stdout).toMatch(/^The SR is in order\.$/m);
    await host.call('SR.detach', { sr });
    await host.attachSr();
    expect((await upgrade()).stdout).toMatch(
      new RegExp(`^The SR has format ${format}, and would get format 4: .*\nNothing was done\\.`),
    );
    expect(describeFiles()).toEqual(before);

    for (const { exitCode, stderr } of await Promise.all([upgrade('--yes'), upgrade('--yes')])) {
      expect([exitCode, stderr]).toEqual([0, '']);
    }
    expect(describeTables()).toEqual(fresh);
    expect(await host.call('SR.ls', { sr })).toEqual(volumes);
    expect((await host.call('SR.stat', { sr })).health).toEqual(['Healthy', '']);
    await host.call('Volume.snapshot', { sr, key: volume.key });
    checkConsistent(host);
  },
);

it.each([
  { work: 'plan an upgrade', module: 'cli/sr/upgrade.ts', call: 'upgrade([sr.uuid], { print() {} })' },
  { work: 'detach an SR', module: 'volume/providers/path/index.ts', call: 'pathProvider.detach(sr)' },
])('two processes that $work do not take each other for a running disk', async ({ module, call }) => {
  await makeVolumes();
  makeEarlier(host.path, 3);
  const script = `
    const product = await import('${new URL(`../../${module}`, import.meta.url)}');
    const sr = ${JSON.stringify({ uuid: sr, path: host.path })};
    for (let round = 0; round < 1000; round++) await product.${call};`;
  const inspect = () =>
    execa(process.execPath, ['--input-type=module', '--eval', script], { env: host.environment });
  await expect(Promise.all([inspect(), inspect()])).resolves.toHaveLength(2);
});

it('an SR of an earlier format can be detached after the loss of its folder of images', async () => {
  await makeVolumes();
  makeEarlier(host.path, 3);
  rmSync(join(host.path, 'images'), { recursive: true });
  await host.call('SR.detach', { sr });
  expect(await host.call('Plugin.ls', {})).toEqual([]);
});

it('whatever would change an SR of an earlier format, or run a disk on it, is refused in words', async () => {
  const [volume, snapshot] = await makeVolumes();
  const raw = await host.call('SR.create', {
    uuid: crypto.randomUUID(),
    configuration: { provider: 'path', path: makeFolder('other') },
    name: '',
    description: '',
  });
  const other = await host.call('SR.attach', { configuration: raw });
  makeEarlier(host.path, 3);
  // As an update of the version before left it that died.
  mkdirSync(join(host.path, 'locks/disks'));
  const [uri = ''] = (await host.call('Volume.stat', { sr, key: volume.key })).uri;
  const before = describeFiles();
  const of = { sr, key: volume.key };
  const disks = new Host(host.environment.GFS2_SR_RUN_DIR, 'qcow2+file');
  const failures = await Promise.all([
    host.failure('SR.set_name', { sr, new_name: 'a' }),
    host.failure('SR.set_description', { sr, new_description: 'a' }),
    host.failure('SR.destroy', { sr }),
    host.failure('Volume.create', { sr, name: '', description: '', size: 1n, sharable: false }),
    host.failure('Volume.snapshot', of),
    host.failure('Volume.clone', of),
    host.failure('Volume.copy', { ...of, dest_sr: other }),
    host.failure('Volume.destroy', of),
    host.failure('Volume.data_destroy', { sr, key: snapshot.key }),
    host.failure('Volume.revert', { ...of, snapshot: snapshot.key }),
    host.failure('Volume.resize', { ...of, new_size: 1n << 24n }),
    host.failure('Volume.compose', { ...of, key2: snapshot.key }),
    host.failure('Volume.compare', { sr, key: snapshot.key, key2: '' }),
    host.failure('Volume.enable_cbt', of),
    host.failure('Volume.disable_cbt', of),
    host.failure('Volume.set', { ...of, k: 'a', v: 'c' }),
    host.failure('Volume.unset', { ...of, k: 'a' }),
    host.failure('Volume.set_name', { ...of, new_name: 'a' }),
    host.failure('Volume.set_description', { ...of, new_description: 'a' }),
    disks.failure('Datapath.activate', { uri, domain: '1' }),
  ]);
  for (const { params } of failures) {
    expect(params).toEqual([
      'SROutdated',
      expect.stringMatching(/run "gfs2-sr sr upgrade [^"]*"\. Add --yes/),
    ]);
  }
  for (const command of [[], ['sr', 'status'], ['gc', 'status'], ['volume', 'ls'], ['volume', 'tree']]) {
    const { stdout, stderr } = await gfs2Sr(command, host.environment);
    expect(stdout + stderr, command.join(' ')).toMatch(
      /no disk can start there\. .* run "gfs2-sr sr upgrade /s,
    );
    expect(stdout).not.toContain('in order  ');
  }
  const [found] = await host.call('SR.probe', { configuration: { provider: 'path', path: host.path } });
  expect(found?.sr?.health[1]).toContain('no disk can start there');
  const [state] = JSON.parse((await gfs2Sr(['sr', 'status', sr, '--json'], host.environment)).stdout);
  expect(state).toMatchObject({ state: 'outdated', problems: [{ kind: 'catalog' }] });
  for (const command of [
    ['gc', 'run', sr],
    ['sr', 'repair', sr],
    ['sr', 'repair', sr, '--yes'],
  ]) {
    const { exitCode, stderr } = await gfs2Sr(command, host.environment);
    expect([exitCode, stderr]).toEqual([1, expect.stringContaining('sr upgrade')]);
  }
  expect((await gfs2Sr(['gc', 'run', '--all'], host.environment)).exitCode).toBe(0);
  expect(describeFiles()).toEqual(before);
});

function makeFolder(name: string): string {
  const folder = join(host.folder, name);
  mkdirSync(folder);
  return folder;
}

describe('an upgrade', () => {
  it('that is killed while it waits for the storage has changed nothing, or is ended by the next call', async () => {
    const [volume] = await makeVolumes();
    makeEarlier(host.path, 3);
    const formatOf = (): number => readFileSync(catalog()).readUInt32BE(60);
    const found: string[] = [];
    for (let sync = 1; formatOf() === 3; sync++) {
      const inject = `inject=fsync,fdatasync:signal=KILL:when=${sync}`;
      const trace = ['strace', '-f', '-qq', '-o', '/dev/null', '-e', 'trace=fsync,fdatasync', '-e', inject];
      const { signal } = await gfs2Sr(['sr', 'upgrade', sr, '--yes'], host.environment, trace);
      expect(signal).toBe('SIGKILL');
      const written = formatOf();
      expect(await host.call('Volume.stat', { sr, key: volume.key })).toEqual(volume);
      found.push(`${written}, and then ${formatOf()}`);
    }
    // Also when the catalog was written, and its journal was still to be ended.
    expect(found.slice(-2)).toEqual(['4, and then 3', '4, and then 4']);
    const guests = new Guests(host);
    await guests.stop(volume, await guests.start(volume));
    checkConsistent(host);
  });

  it('waits for disks that run under a version of before, and so does a repair', async () => {
    const [volume] = await makeVolumes();
    makeEarlier(host.path, 2);
    const image = openSync(imageOf(volume), 'r');
    try {
      expect(tryLockUnchecked(image, 'exclusive')).toBe(true);
      const refused = `The volume "a volume" (${volume.key}) is in use. Shut down the VM`;
      const { exitCode, stdout } = await upgrade('--yes');
      expect([exitCode, stdout]).toEqual([1, expect.stringContaining(refused)]);
      expect((await host.failure('SR.detach', { sr })).params[1]).toContain(refused);
      expect(readFileSync(catalog()).readUInt32BE(60)).toBe(2);
      writeFileSync(catalog(), 'damaged');
      expect((await gfs2Sr(['sr', 'repair', sr, '--yes'], host.environment)).stderr).toContain('is in use');
      expect(readFileSync(catalog(), 'utf8')).toBe('damaged');
    } finally {
      closeSync(image);
    }
    expect((await gfs2Sr(['sr', 'repair', sr, '--yes'], host.environment)).exitCode).toBe(0);
    await host.call('Volume.snapshot', { sr, key: volume.key });
    checkConsistent(host);
  });

  it('waits for hosts that have the SR and do not say that they know the format', async () => {
    makeEarlier(host.path, 3);
    const place: AttachedSr = {
      ...{ uuid: sr, provider: 'path', path: host.path },
      ...{ configuration: {}, name: '', description: '' },
    };
    const run = (): Promise<void> => upgradeSr(place, () => Promise.resolve([{ nodeId: 2, name: 'host2' }]));
    const refusal = /^The host host2 has the SR attached, and has not said that it knows format 4; /;
    await expect(run()).rejects.toThrow(refusal);
    const second = {
      uuid: crypto.randomUUID(),
      nodeId: 2,
      name: 'host2',
      initiatorName: 'iqn.a',
      lunSize: 5n,
    };
    recordKnownFormat(host.path, { ...second, nodeId: 3 });
    await expect(run()).rejects.toThrow(refusal);
    recordKnownFormat(host.path, second);
    await run();
    const database = new DatabaseSync(catalog(), { readOnly: true });
    expect(database.prepare('SELECT uuid, node_id FROM hosts').all()).toEqual([
      { uuid: second.uuid, node_id: 2 },
    ]);
    database.close();
  });
});

it('a host whose plugin was updated says by its first change which format it knows, until the SR is destroyed', async () => {
  const uuid = hostUuid() ?? '';
  const database = new DatabaseSync(catalog());
  database.prepare("INSERT INTO hosts VALUES (?, 7, 'host7', 'iqn.b', 5)").run(uuid);
  database.close();
  await host.makeVolume();
  expect(listKnownFormats(host.path)).toMatchObject([{ uuid, nodeId: 7, format: 4 }]);
  await host.call('SR.destroy', { sr });
  expect(readdirSync(host.path)).toEqual([]);
});

it('a catalog of a later format is refused in words', async () => {
  const database = new DatabaseSync(catalog());
  database.exec('PRAGMA user_version = 99');
  database.close();
  expect((await host.failure('SR.ls', { sr })).params).toEqual([
    'CatalogTooNew',
    expect.stringContaining('update the plugin on this host'),
  ]);
});
