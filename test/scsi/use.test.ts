/** A LUN that a host has already, from its claim until the host lets go of it. */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { DiskHost } from './disk-host.ts';
import type { UseReport } from './use-lun.ts';

let host: DiskHost;
beforeEach(() => {
  host = new DiskHost();
});
afterEach(() => host[Symbol.dispose]());

it('is claimed on all its paths, and left as it was', () => {
  const { scsiId, disks } = host.addLun({ paths: 2 });
  const [first = '', second = ''] = disks.map((name) => `/dev/${name}`);
  expect(host.run('use-lun.ts', scsiId)).toEqual({
    device: first,
    claimed: { [first]: 'unfinished', [second]: 'unfinished' },
    paths: { working: 1, idle: 1, lost: [] },
    after: { carries: 'blank', isNoted: false, disks: true },
  } satisfies UseReport);
});

it('is used by the paths that work, and the others are told', () => {
  const { scsiId, disks } = host.addLun({ paths: 3 });
  const [offline = '', standby = '', working = ''] = disks;
  writeFileSync(join(host.sys.folder, 'block', offline, 'device/state'), 'offline\n');
  writeFileSync(join(host.sys.folder, 'block', standby, 'fake-unreadable'), '');
  expect(host.run('use-lun.ts', scsiId)).toMatchObject({
    device: `/dev/${working}`,
    claimed: { [`/dev/${working}`]: 'unfinished' },
    paths: { working: 1, lost: [`/dev/${offline} is offline`] },
  });
});

it('is not used where one of its disks is another LUN by now', () => {
  const { scsiId, disks } = host.addLun({ paths: 2 });
  writeFileSync(
    join(host.sys.folder, 'block', disks[1] ?? '', 'device/fake-pg83'),
    Buffer.from('0083001401030010600a098038303053453f4630457273ff', 'hex'),
  );
  expect(() => host.run('use-lun.ts', scsiId)).toThrow(
    `The LUN ${scsiId} cannot be used: /dev/${disks[1]} now is the LUN 3600a098038303053453f4630457273ff`,
  );
});

it.each([
  ['has no size and no serial number', ['size', 'device/vpd_pg80']],
  ['does not answer with its id', ['device/fake-pg83']],
])('is used by its second path if the first one is unavailable, and %s', (_what, missing) => {
  const { scsiId, disks } = host.addLun({ paths: 2 });
  const [unavailable = '', working = ''] = disks;
  writeFileSync(join(host.sys.folder, 'block', unavailable, 'fake-unreadable'), '');
  for (const file of missing) rmSync(join(host.sys.folder, 'block', unavailable, file));
  expect(host.run('use-lun.ts', scsiId)).toMatchObject({
    device: `/dev/${working}`,
    claimed: { [`/dev/${working}`]: 'unfinished' },
  });
});

it('is mounted only with the size that it has on the array', () => {
  const size = 640 * 2 ** 20;
  const { scsiId, disks } = host.addLun({ size });
  const [disk = ''] = disks;
  const file = (name: string): string => join(host.sys.folder, 'block', disk, name);
  const check = (needed: number) => host.run('check-size.ts', scsiId, `/dev/${disk}`, String(needed));
  // The kernel found the LUN before it grew.
  writeFileSync(file('size'), '2048');
  writeFileSync(file('fake-stuck'), '');
  expect(check(2 ** 20)).toBe('SizesDisagree');
  rmSync(file('fake-stuck'));
  expect(check(size)).toBe('accepted');
  expect(Number(readFileSync(file('size'), 'utf8')) * 512).toBe(size);
  expect(check(size + 1)).toBe('LunTooSmall');
});
