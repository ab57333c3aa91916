/** The identity that the PV drivers of a guest show for a disk. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { formatOf } from '../support/disk.ts';
import { VolumeHost } from '../support/volume-host.ts';
import { Host, useFolder } from './host.ts';

const folder = useFolder();

async function identityOf(run: string, uri: string): Promise<Readonly<Record<string, string>>> {
  const host = new Host(run, uri.slice(0, uri.indexOf(':')));
  const { implementations } = await host.call('Datapath.attach', { uri, domain: '5' });
  const [identity] = implementations.flatMap((each) => (each[0] === 'XenDisk' ? [each[1].extra] : []));
  if (identity === undefined) throw new Error('attach gave no XenDisk');
  return identity;
}

function decode(page: string | undefined): string {
  return Buffer.from(page ?? '', 'base64').toString('latin1');
}

it("of a volume is its uuid, in pages that a guest's SCSI layer reads", async () => {
  using host = new VolumeHost();
  await host.makeSr({ 'image-format': 'raw' });
  const { key, uri } = await host.makeVolume();
  const identity = await identityOf(host.environment.GFS2_SR_RUN_DIR, uri[0] ?? '');
  expect(Object.keys(identity).sort()).toEqual(['scsi/0x12/0x80', 'scsi/0x12/0x83', 'vdi-uuid']);
  expect(identity['vdi-uuid']).toBe(key);
  // SPC-4: the page's code and length; in 0x83 then a descriptor in ASCII, of the type "T10 vendor ID".
  expect(decode(identity['scsi/0x12/0x80'])).toBe(`\x00\x80\x00\x12${key.slice(0, 16)}  `);
  expect(decode(identity['scsi/0x12/0x83'])).toBe(`\x00\x83\x00\x31\x02\x01\x00\x2dXENSRC  ${key} `);
});

it('of another disk is the same on each host and under each scheme, and differs between disks', async () => {
  const [one, two] = [join(folder.path, 'one.raw'), join(folder.path, 'two.raw')];
  execFileSync('truncate', ['--size=1M', one, two]);
  const [run, other] = [join(folder.path, 'run'), join(folder.path, 'other')];
  const identity = await identityOf(run, `raw+file://${one}`);
  expect(await identityOf(other, `file://${one}`)).toEqual(identity);
  const second = await identityOf(run, `raw+file://${two}`);
  for (const name of ['vdi-uuid', 'scsi/0x12/0x80', 'scsi/0x12/0x83']) {
    expect(second[name]).not.toBe(identity[name]);
  }
});

it('of a disk that resets at boot is not that of its clone', async () => {
  using host = new VolumeHost();
  const sr = await host.makeSr({ 'image-format': 'raw' });
  const { key, uri } = await host.makeVolume();
  const run = host.environment.GFS2_SR_RUN_DIR;
  await new Host(run).call('Datapath.open', { uri: uri[0] ?? '', persistent: false });
  const { keys } = await host.call('Volume.stat', { sr, key });
  const clone = await host.call('Volume.stat', { sr, key: keys['clone-on-boot'] ?? '' });
  // Not every kernel has NBD devices, and a raw disk needs none.
  const raw = join(folder.path, 'clone.raw');
  execFileSync('truncate', ['--size=1M', raw]);
  expect(formatOf(clone)).toBe('qcow2');
  const query = new URL(clone.uri[0] ?? '').search;
  expect((await identityOf(run, `raw+file://${raw}${query}`))['vdi-uuid']).toBe(key);
});
