import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { checkConsistent } from '../support/consistency.ts';
import { fill, runs } from '../support/disk.ts';
import { serveFakeXenApi } from '../support/fake-xenapi.ts';
import { useImage } from '../support/image-user.ts';
import { imageOf, VolumeHost } from '../support/volume-host.ts';
import { StorageScript } from '../support/xapi-storage-script.ts';

const size = 1n << 20n;

describe.each(['raw', 'qcow2'])('what xapi does with an SR of %s images', (format) => {
  it('a disk is made, snapshotted, cloned, resized, scanned and destroyed', async () => {
    using host = new VolumeHost();
    await host.makeSr({ 'image-format': format });
    const xapi = new StorageScript(host);
    const disk = await xapi.create('root disk', 'system', size);
    expect(disk).toMatchObject({ type: 'system', readOnly: false, isSnapshot: false });
    const snapshot = await xapi.snapshot(disk.key, { type: 'system', contentId: '' });
    expect(snapshot).toMatchObject({ name: 'root disk', type: 'system', readOnly: true });
    const clone = await xapi.clone(snapshot.key);
    // A clone of a snapshot is no snapshot, and no call but its own says what type it is.
    expect(clone).toMatchObject({ type: 'system', readOnly: false, isSnapshot: false, snapshotOf: '' });
    expect(await xapi.resize(clone.key, 3n * size)).toBe(3n * size);
    const byKey = (vdis: readonly { key: string }[]): unknown =>
      vdis.toSorted((a, b) => a.key.localeCompare(b.key));
    expect(byKey(await xapi.scan())).toEqual(
      byKey([disk, { ...snapshot, snapshotOf: disk.key }, { ...clone, size: 3n * size }]),
    );
    await xapi.destroy(disk.key);
    await xapi.destroy(snapshot.key);
    await xapi.destroy(clone.key);
    expect(await xapi.scan()).toEqual([]);
    expect(host.images()).toEqual([]);
  });

  it('disks have the same content to xapi only where they hold the same for good', async () => {
    using host = new VolumeHost();
    const sr = await host.makeSr({ 'image-format': format });
    const contentOf = async (key: string): Promise<string | undefined> =>
      (await host.call('Volume.stat', { sr, key })).keys.content_id;
    const xapi = new StorageScript(host);
    const disk = await xapi.create('disk', 'user', size);
    const other = await xapi.create('other', 'user', size);
    const snapshots: string[] = [];
    for (const _ of [1, 2]) {
      const contentId = await contentOf(disk.key);
      const snapshot = await xapi.snapshot(disk.key, { ...(contentId === undefined ? {} : { contentId }) });
      expect(await contentOf(snapshot.key)).toBe(contentId);
      snapshots.push(snapshot.key);
    }
    // What xapi does behind a copy: the source's, to the copy and to the source.
    const copied = (await contentOf(disk.key)) ?? '';
    for (const key of [other.key, disk.key]) {
      await host.call('Volume.set', { sr, key, k: 'content_id', v: copied });
    }
    expect(await contentOf(other.key)).toBe(copied);
    const clone = await xapi.clone(other.key);
    const all = await Promise.all([disk.key, other.key, clone.key, ...snapshots].map(contentOf));
    expect(all).not.toContain('');
    expect(new Set(all).size).toBe(all.length);
  });

  it('a disk without a type gives copies of type user', async () => {
    using host = new VolumeHost();
    await host.makeSr({ 'image-format': format });
    const xapi = new StorageScript(host);
    const { key } = await xapi.create('', '', size);
    expect(await xapi.snapshot(key)).toMatchObject({ type: 'user' });
    expect(await xapi.clone(key)).toMatchObject({ type: 'user' });
  });

  it('a VM runs on a clone of its disk from start to stop, also after it was not stopped', async () => {
    using host = new VolumeHost();
    const sr = await host.makeSr({ 'image-format': format });
    const xapi = new StorageScript(host);
    const { key } = await xapi.create('golden', 'system', size);
    fill(await host.call('Volume.stat', { sr, key }), 1, 0, 4096);
    for (const orderly of [true, false, false, true]) {
      await xapi.beginEpoch(key);
      const running = await xapi.runningVolume(key);
      expect(running.key).not.toBe(key);
      expect(runs(running)).toBe('1x4096 0x1044480');
      fill(running, 2, 0, 8192);
      expect((await xapi.scan()).map((vdi) => vdi.key)).toEqual([key]);
      if (orderly) await xapi.endEpoch(key);
    }
    expect(runs(await xapi.runningVolume(key))).toBe('1x4096 0x1044480');
    // However often it was started, the disk's chain has not grown beyond its first clone.
    expect(host.images()).toHaveLength(2);
    checkConsistent(host);
    await xapi.beginEpoch(key);
    await xapi.destroy(key);
    // xapi would leave the clone, as a disk that nobody has made.
    expect(await xapi.scan()).toEqual([]);
  });

  it("HA's statefile and a redo log are there at boot, with nothing else running", async () => {
    using host = new VolumeHost();
    const sr = await host.makeSr({ 'image-format': format });
    const xapi = new StorageScript(host);
    for (const [type, bytes] of [
      ['ha_statefile', 266_240n],
      ['redo_log', 3_988_783_104n],
    ] as const) {
      const { key, size: exact } = await xapi.create(type, type, bytes, true);
      expect(exact).toBe(bytes);
      const configuration = ['--configuration', 'provider', 'path', '--configuration', 'path', host.path];
      const handle = await host.callByPlace(
        'SR.attach',
        'static-vdis',
        ...configuration,
        '--configuration',
        'sr_uuid',
        sr,
      );
      const volume = await host.callByPlace('Volume.stat', 'static-vdis', handle, key);
      expect(volume).toMatchObject({ virtual_size: bytes, sharable: true, keys: { 'vdi-type': type } });
      expect(volume.uri[0]).toMatch(/^raw\+file:.*\?sharable=true&/);
    }
  });
});

it("a backup of the pool's metadata has the disk that xapi's scripts look for", async () => {
  using host = new VolumeHost();
  const sr = await host.makeSr({});
  const xapi = new StorageScript(host);
  const backup = await xapi.create('Pool Metadata Backup', 'user', size);
  // As xe-backup-metadata makes it.
  const expected = execFileSync(
    'python3',
    ['-c', `import uuid; print(uuid.uuid5(uuid.UUID('e93e0639-2bdb-4a59-8b46-352b3f408c19'), '${sr}'))`],
    { encoding: 'utf8' },
  );
  expect((await host.call('Volume.stat', { sr, key: backup.key })).uuid).toBe(expected.trim());
  const second = await xapi.create('Pool Metadata Backup', 'user', size);
  expect(second.key).not.toBe(backup.key);
});

it('the removal of a disk in use is refused with the code that clients wait for', async () => {
  using host = new VolumeHost();
  const sr = await host.makeSr({});
  const volume = await host.makeVolume(size);
  using _user = await useImage(imageOf(volume), 'write');
  const refused = await host.failure('Volume.destroy', { sr, key: volume.key });
  expect([refused.code, refused.params[0]]).toEqual(['VDI_IN_USE', 'VolumeInUse']);
});

it('the hosts of a pool keep the CHAP secret of an SR when one of their PBDs is destroyed', async () => {
  using host = new VolumeHost();
  const secrets = new Map([[crypto.randomUUID() as string, 'S3cret$Marker']]);
  const [[own = ''] = []] = secrets;
  const socket = join(host.folder, 'xapi');
  await using _xapi = await serveFakeXenApi(socket, secrets);
  Object.assign(host.environment, { GFS2_SR_XAPI_SOCKET: socket });
  const configuration = { provider: 'path', path: host.path, chapuser: 'pool', chappassword_secret: own };
  const answer = await host.call('SR.create', {
    uuid: host.uuid,
    configuration,
    name: '',
    description: '',
  });
  // As xapi does with the PBD (clean_out_passwds in xapi_secret.ml).
  for (const [key, uuid] of Object.entries(answer)) if (key.endsWith('password_secret')) secrets.delete(uuid);
  const kept = Object.values(answer).find((value) => secrets.has(value)) ?? '';
  expect(secrets.get(kept)).toBe('S3cret$Marker');
  expect(JSON.stringify(answer)).not.toContain('Marker');
  expect(await host.call('SR.attach', { configuration: answer })).toBe(host.uuid);
});

it('a heartbeat SR with CHAP is attached at boot without xapi, and its secret stays only while a boot needs it', async () => {
  using host = new VolumeHost();
  const secret = crypto.randomUUID();
  const [socket, state, vdi] = [
    join(host.folder, 'xapi'),
    join(host.folder, 'state'),
    join(host.folder, 'vdis/0'),
  ];
  Object.assign(host.environment, {
    GFS2_SR_XAPI_SOCKET: socket,
    GFS2_SR_STATE_DIR: state,
    GFS2_SR_STATIC_VDIS_DIR: dirname(vdi),
  });
  const sr = await host.makeSr({});
  const configuration = {
    provider: 'path',
    path: host.path,
    sr_uuid: sr,
    chapuser: 'pool',
    chappassword_shared_secret: secret,
  };
  const attachStatic = () =>
    host.callByPlace(
      'SR.attach',
      'static-vdis',
      ...Object.entries(configuration).flatMap((pair) => ['--configuration', ...pair]),
    );
  {
    await using _xapi = await serveFakeXenApi(socket, new Map([[secret, 'S3cret$Marker']]));
    await host.call('SR.attach', { configuration });
    expect(existsSync(state)).toBe(false);
    await attachStatic();
  }
  mkdirSync(vdi, { recursive: true });
  writeFileSync(join(vdi, 'reason'), 'HA statefile');
  writeFileSync(join(vdi, 'device-config'), JSON.stringify(configuration));
  await host.call('SR.detach', { sr });
  expect(await attachStatic()).toBe(sr);
  expect(statSync(join(state, 'secrets', secret)).mode & 0o777).toBe(0o600);
  writeFileSync(join(vdi, 'delete-next-boot'), '');
  await host.call('SR.detach', { sr });
  expect(readdirSync(join(state, 'secrets'))).toEqual([]);
});

it('a destroyed SR leaves no CHAP secret in xapi, except those that another SR uses', async () => {
  using host = new VolumeHost();
  const [chap, mutual] = [crypto.randomUUID(), crypto.randomUUID()];
  const secrets = new Map<string, string>([
    [chap, 'S3cret$Marker'],
    [mutual, 'An0ther$Marker'],
  ]);
  const pbds: Record<string, object> = {};
  const socket = join(host.folder, 'xapi');
  await using _xapi = await serveFakeXenApi(socket, secrets, new Map(), pbds);
  Object.assign(host.environment, { GFS2_SR_XAPI_SOCKET: socket });
  const configuration = await host.call('SR.create', {
    uuid: host.uuid,
    configuration: {
      provider: 'path',
      path: host.path,
      chapuser: 'pool',
      chappassword_secret: chap,
      incoming_chapuser: 'array',
      incoming_chappassword_secret: mutual,
    },
    name: '',
    description: '',
  });
  pbds['OpaqueRef:first'] = { SR: `OpaqueRef:${host.uuid}`, device_config: configuration };
  const other = { ...configuration, chappassword_shared_secret: '' };
  pbds['OpaqueRef:second'] = { SR: `OpaqueRef:${crypto.randomUUID()}`, device_config: other };
  const sr = await host.call('SR.attach', { configuration });
  await host.call('SR.destroy', { sr });
  expect([...secrets.keys()]).toEqual([mutual]);
});

it('the tags of a disk stay as people type them', async () => {
  using host = new VolumeHost();
  const sr = await host.makeSr({});
  const { key } = await host.makeVolume(size);
  // xapi keeps a tag as a key of its own, with the tag in its name.
  const tags = [
    'production',
    'Büro 2. Stock',
    'バックアップ',
    'a=b; "c" \\ \'d\'',
    '🚀',
    ' ends with a space ',
  ];
  for (const tag of tags) await host.call('Volume.set', { sr, key, k: `tags${tag}`, v: tag });
  await host.call('Volume.unset', { sr, key, k: 'tags🚀' });
  const { keys } = await host.call('Volume.stat', { sr, key });
  expect(Object.keys(keys).filter((each) => each.startsWith('tags'))).toHaveLength(tags.length - 1);
  expect(keys).toMatchObject(
    Object.fromEntries(tags.filter((tag) => tag !== '🚀').map((tag) => [`tags${tag}`, tag])),
  );
});
