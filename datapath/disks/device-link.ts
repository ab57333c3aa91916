/**
 * The path of a disk's block device. Datapath.attach must answer this path before the disk is active, when
 * its device is still unknown. So the path is a symbolic link with a fixed name, which exists while the disk
 * is active. xapi's block script and xenopsd resolve links before they read the device number.
 *
 * The path begins with `/dev/`, because xapi removes that prefix for disks of dom0 and adds it again later
 * (xapi_vbd.ml and sm_fs_ops.ml of xen-api).
 */

import { mkdirSync, readlinkSync, renameSync, rmdirSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { hostPaths } from '../../src/host-paths.ts';
import { tryRead } from '../../src/try-read.ts';
import type { Implementation } from './driver.ts';

const folder = '/dev/gfs2-sr';

/** The link's path, for a disk's key. */
export function deviceLink(key: string): string {
  return join(folder, key);
}

/** How blkback and dom0 reach a disk by its block device. */
export function deviceImplementations(key: string): readonly Implementation[] {
  const path = deviceLink(key);
  return [
    ['XenDisk', { params: path, extra: {}, backend_type: 'vbd' }],
    ['BlockDevice', { path }],
  ];
}

/** Points the link to a device. Replaces the old link atomically. */
export function pointDeviceLink(key: string, device: string): void {
  const link = deviceLink(key);
  while (target(link) !== device) {
    mkdirSync(folder, { recursive: true, mode: 0o755 });
    try {
      rmSync(`${link}.new`, { force: true });
      symlinkSync(device, `${link}.new`);
      renameSync(`${link}.new`, link);
    } catch (error) {
      // Another call has removed the last link and the folder.
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    }
  }
}

/** Removes the link. */
export function removeDeviceLink(key: string): void {
  const link = deviceLink(key);
  rmSync(link, { force: true });
  rmSync(`${link}.new`, { force: true });
  // Earlier versions kept links in this folder. A stale link would lead to the next disk on its device.
  rmSync(join(hostPaths.run, 'device', key), { force: true });
  try {
    rmdirSync(folder);
  } catch {
    // The folder still has the links of other disks.
  }
}

function target(link: string): string | undefined {
  return tryRead(() => readlinkSync(link));
}
