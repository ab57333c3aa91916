/** SR.probe with `provider=hba`, by whole calls. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { makeSrOn } from '../support/sr-on-disk.ts';
import { DiskHost } from './disk-host.ts';

const uuid = '3e6bd05e-7d3a-4f18-8b93-5f1f4bb04a2e';

let host: DiskHost;
beforeEach(() => {
  host = new DiskHost();
});
afterEach(() => host[Symbol.dispose]());

it('lists the LUNs, each once, with what clients show of it', async () => {
  const blank = host.addLun({ paths: 2 });
  const other = host.addLun();
  execFileSync('mkfs.ext4', ['-q', other.file]);
  const [first, second, ...more] = await host.probe();
  expect(more).toEqual([]);
  expect(first).toEqual({
    configuration: { provider: 'hba', ScsiId: blank.scsiId },
    complete: true,
    extra_info: expect.objectContaining({
      ...{ carries: 'nothing', size: '671088640', vendor: 'LIO-ORG', serial: 'SN-1', scsiid: blank.scsiId },
      paths: blank.disks.map((name) => `/dev/${name}`).join(' '),
      ...{ adapter: 'host1', lun: '1', registered_keys: '' },
    }),
  });
  expect(second).toMatchObject({
    configuration: { ScsiId: other.scsiId },
    complete: true,
    extra_info: { carries: 'an ext2, ext3 or ext4 filesystem' },
  });
});

it('shows the SR on a LUN, and once the LUN is chosen also the place for a new one', async () => {
  const lun = host.addLun();
  makeSrOn(lun.file, lun.scsiId, uuid);
  const toAttach = {
    configuration: { provider: 'hba', ScsiId: lun.scsiId, sr_uuid: uuid },
    complete: true,
    sr: { uuid, name: 'shared "ß" SR', clustered: true },
  };
  expect(await host.probe()).toMatchObject([toAttach]);
  // As XenCenter names it, and as an array shows it.
  const rows = await host.probe({ SCSIid: `naa.${lun.scsiId.slice(1).toUpperCase()}` });
  expect(rows).toMatchObject([
    { configuration: { provider: 'hba', SCSIid: lun.scsiId }, complete: true },
    { configuration: { provider: 'hba', SCSIid: lun.scsiId, sr_uuid: uuid }, sr: { uuid } },
  ]);
});

it('offers no disk that this host uses', async () => {
  const [mounted, inVolumeGroup] = [host.addLun(), host.addLun()];
  execFileSync('mkfs.ext4', ['-q', mounted.file]);
  const folder = `${mounted.file}-mounted`;
  mkdirSync(folder);
  execFileSync('mount', [`/dev/${mounted.disks[0]}`, folder]);
  try {
    host.sys.addMap('dm-7', 'group-volume', 'LVM-x', inVolumeGroup.disks);
    expect(await host.probe()).toMatchObject([
      { complete: false, extra_info: { problem: `this host uses it: the mount at ${folder}` } },
      { complete: false, extra_info: { problem: 'this host uses it: the device group-volume' } },
    ]);
  } finally {
    execFileSync('umount', [folder]);
  }
});

it('offers no LUN for which other hosts are registered', async () => {
  const lun = host.addLun();
  writeFileSync(
    join(host.sys.folder, 'block', lun.disks[0] ?? '', 'fake-keys'),
    Buffer.from('0123456789abcdef', 'hex'),
  );
  expect(await host.probe()).toMatchObject([
    {
      complete: false,
      extra_info: { registered_keys: '0123456789abcdef', problem: expect.stringContaining('it is in use') },
    },
  ]);
});

it('never takes a LUN for empty that it cannot read', async () => {
  const [unreadable, offline, exchanged] = [host.addLun(), host.addLun(), host.addLun()];
  const unit = (name = ''): string => join(host.sys.folder, 'block', name);
  writeFileSync(join(unit(unreadable.disks[0]), 'fake-unreadable'), '');
  writeFileSync(join(unit(offline.disks[0]), 'device/state'), 'transport-offline\n');
  rmSync(join(unit(exchanged.disks[0]), 'device/fake-pg83'));
  writeFileSync(
    join(unit(exchanged.disks[0]), 'device/fake-pg83'),
    Buffer.from('0083001401030010600a098038303053453f4630457273ff', 'hex'),
  );
  const rows = await host.probe();
  expect(rows.map(({ complete }) => complete)).toEqual([false, false, false]);
  expect(rows.map(({ extra_info }) => extra_info.carries)).toEqual([undefined, undefined, undefined]);
  expect(rows.map(({ extra_info }) => extra_info.problem)).toEqual([
    expect.stringMatching(/^it cannot be read: .*MEDIUM ERROR/i),
    `no path to it works: /dev/${offline.disks[0]} is transport-offline`,
    expect.stringContaining('now is the LUN 3600a098038303053453f4630457273ff; run "echo 1 >'),
  ]);
});

it('names the LUNs that there are where the chosen one is not among them', async () => {
  const lun = host.addLun();
  const { code, params } = await host.failedProbe({ ScsiId: '3600a0980383030534500000000000000' });
  expect(code).toBe('SR_BACKEND_FAILURE_107');
  expect(params.join(' ')).toContain(`it has ${lun.scsiId}`);
});

it('lists no USB or local disks, but LUNs behind the same kinds of adapters', async () => {
  const usb = host.addLun({ bus: 'usb2/2-1/2-1:1.0', adapter: 1, driver: 'uas' });
  host.addLun({ bus: 'ata3', adapter: 2, driver: 'ahci' });
  host.addLun({ vendor: 'ATA     ', adapter: 3, driver: 'mpt3sas' });
  host.addLun({ adapter: 4, driver: 'megaraid_sas' });
  expect((await host.failedProbe({})).params.join(' ')).toContain('This host has only local disks.');
  const sas = host.addLun({ adapter: 3, driver: 'mpt3sas' });
  const external = host.addLun({ adapter: 5, driver: 'smartpqi', paths: 2 });
  expect((await host.probe()).map((row) => row.configuration.ScsiId)).toEqual([sas.scsiId, external.scsiId]);
  expect(await host.probe({ ScsiId: usb.scsiId })).toMatchObject([
    { complete: true, extra_info: { warnings: 'It is a USB disk, so other hosts probably cannot see it.' } },
  ]);
  makeSrOn(usb.file, usb.scsiId, uuid);
  expect(await host.probe()).toMatchObject([{ sr: { uuid } }, {}, {}]);
});
