/** SRs that released versions have stored: this version finds all that is in them, and goes on with them. */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, vi } from 'vitest';
import type { ChangedBlocks, Volume } from '../../src/smapi/interface.ts';
import { collectGarbage } from '../gc/collector.ts';
import { gfs2Sr } from '../support/command-line.ts';
import { checkConsistent } from '../support/consistency.ts';
import { eachPoint } from '../support/crash-matrix.ts';
import { fill, read } from '../support/disk.ts';
import { VolumeHost } from '../support/volume-host.ts';

// Many disks are read.
vi.setConfig({ testTimeout: 120_000 });

/** What was there when an SR was stored. */
interface Stored {
  readonly sr: string;
  /** The keys of volumes, by short names. */
  readonly K: Readonly<Record<string, string>>;
  readonly ls: Readonly<Record<string, Volume>>;
  readonly stat: { readonly name: string; readonly description: string };
  /** Of each disk the beginning of its SHA-256, and then its runs of one byte. */
  readonly content: Readonly<Record<string, string>>;
  /** By `FROM-TO`. */
  readonly changed: Readonly<Record<string, ChangedBlocks>>;
}

let folder: string;
beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'stored-'));
  const archive = join(import.meta.dirname, 'stored.tar.xz');
  execFileSync('tar', ['--xattrs', '--xattrs-include=user.*', '-C', folder, '-xJf', archive]);
});
afterAll(() => rmSync(folder, { recursive: true }));

/** What people and xapi know a volume by. Its image and space may change, and so may its URI. */
function describeVolume({ name, description, read_write, sharable, keys, ...rest }: Volume) {
  const { virtual_size, volume_type, cbt_enabled } = rest;
  // Disks of before have no content_id, which is their own uuid then.
  const { content_id: _, ...others } = keys;
  return {
    ...{ name, description, read_write, sharable, volume_type, cbt_enabled, keys: others },
    virtual_size: BigInt(virtual_size),
  };
}

function describeVolumes(volumes: readonly Volume[]): ReadonlyMap<string, unknown> {
  return new Map(volumes.map((volume) => [volume.key, describeVolume(volume)]));
}

const srs = [
  { name: 'e09d01e-qcow2', format: 3 },
  { name: '1b7f3fa-qcow2', format: 4 },
  { name: '1b7f3fa-raw', format: 4 },
];

eachPoint(srs, ({ format }) => String(format))(
  'finds all volumes of $name with their keys, contents and changed blocks',
  async ({ name, format }) => {
    const stored = JSON.parse(readFileSync(join(folder, `sr/${name}.expected.json`), 'utf8')) as Stored;
    const { sr, K: keys } = stored;
    using host = new VolumeHost({ path: join(folder, 'sr', name), uuid: sr });
    expect(await host.attachSr()).toBe(sr);
    expect(await host.call('SR.stat', { sr })).toMatchObject({
      name: stored.stat.name,
      description: stored.stat.description,
    });

    const expected = describeVolumes(Object.values(stored.ls));
    expect(describeVolumes(await host.call('SR.ls', { sr }))).toEqual(expected);
    const upgrade = await gfs2Sr(['sr', 'upgrade', sr, '--yes'], host.environment);
    expect(upgrade.stdout).toContain(format === 4 ? 'there is nothing to do' : 'The SR has format 4 now');

    // Garbage collection may add blocks to these.
    for (const [pair, blocks] of Object.entries(stored.changed)) {
      const [key = '', key2 = ''] = pair.split('-').map((disk) => keys[disk]);
      const changed = await host.call('Volume.list_changed_blocks', {
        sr,
        key,
        key2,
        offset: 0n,
        length: -1,
      });
      expect([pair, changed]).toEqual([pair, blocks]);
    }

    await collectGarbage(host);
    const volumes = new Map((await host.call('SR.ls', { sr })).map((volume) => [volume.key, volume]));
    expect(describeVolumes([...volumes.values()])).toEqual(expected);
    const contents = Object.keys(stored.content).map((disk) => {
      const bytes = read(volumes.get(keys[disk] ?? '') as Volume);
      return [disk, createHash('sha256').update(bytes).digest('hex').slice(0, 16)];
    });
    expect(contents).toEqual(
      Object.entries(stored.content).map(([disk, text]) => [disk, text.split(' ')[0]]),
    );

    const key = keys.deep ?? '';
    const snapshot = await host.call('Volume.snapshot', { sr, key });
    fill(await host.call('Volume.stat', { sr, key }), 21, 0, 65_536);
    expect(read(snapshot)[0]).toBe(0);
    await host.call('Volume.revert', { sr, key, snapshot: snapshot.key });
    expect(read(await host.call('Volume.stat', { sr, key }))[0]).toBe(0);
    checkConsistent(host);
  },
);
