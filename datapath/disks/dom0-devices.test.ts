import { execFileSync } from 'node:child_process';
import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { qcow2FileDriver } from '../qcow2+file/driver.ts';
import { canXapiConnectNbd, implementationsFor } from './dom0-devices.ts';
import type { Disk, Implementation } from './driver.ts';

const all: readonly Implementation[] = [
  ['XenDisk', { params: '/dev/gfs2-sr/x', extra: {}, backend_type: 'vbd' }],
  ['BlockDevice', { path: '/dev/gfs2-sr/x' }],
  ['Nbd', { uri: 'nbd:unix:/run/x:exportname=disk' }],
];

const kindsFor = (domain: string, ways = all, canConnectNbd = true) =>
  implementationsFor(domain, ways, () => canConnectNbd).map(([kind]) => kind);

it('has xapi connect the server that knows the holes of a disk that it exports', () => {
  expect(kindsFor('u0_vbd_0_xvda')).toEqual(['XenDisk', 'Nbd']);
});

it('keeps the block device for guests, for xenopsd, and where xapi cannot connect a server', () => {
  expect(kindsFor('5')).toContain('BlockDevice');
  expect(kindsFor('u0_xenopsd_task_7')).toContain('BlockDevice');
  expect(kindsFor('u0_vbd_0_xvda', all, false)).toContain('BlockDevice');
  expect(kindsFor('u0_vbd_0_xvda', all.slice(0, 2))).toContain('BlockDevice');
});

it.each([
  [2 ** 31 + 512, '4.19.0+1', false],
  [2 ** 31 + 1024, '4.19.0+1', true],
  [2 ** 31 + 512, '6.1.0-41-amd64', true],
])(
  'lets xapi connect a disk of %i bytes on Linux %s only if it then sees the last sector',
  (size, kernel, may) => {
    using folder = mkdtempDisposableSync(join(tmpdir(), 'dom0-devices-'));
    const disk = { path: join(folder.path, 'disk.qcow2') } as Disk;
    execFileSync('qemu-img', ['create', '-q', '-f', 'qcow2', disk.path, String(size)]);
    const driver = { isCutByNbdClient: () => qcow2FileDriver.isCutByNbdClient?.(disk, kernel) === true };
    expect(canXapiConnectNbd(driver, disk, () => true)).toBe(may);
  },
);
