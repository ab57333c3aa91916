import { existsSync, rmSync } from 'node:fs';
import { faultPoint } from '../../src/fault-point.ts';
import { processPaths } from '../disks/paths.ts';
import { isDeviceConnected } from '../nbd/disk-device.ts';
import { remap } from '../nbd/remap.ts';
import { diskNode } from './block-nodes.ts';
import { servedNode, serveNode } from './export.ts';
import { nodeToServe } from './graph.ts';
import { type ServedDisk, withLiveDisk } from './live-disk.ts';
import type { Qmp } from './qmp.ts';

/**
 * Serves a disk again after a call that died while it grew the disk. Waiting requests of the disk's users
 * then continue.
 *
 * @returns the node that is served.
 * @throws PluginError `NbdFailed`, `CommandFailed`.
 */
export async function serveAgain({ key, device }: ServedDisk, qmp: Qmp): Promise<string> {
  let node = await servedNode(qmp);
  if (node === undefined) {
    rmSync(processPaths(key).mayFail, { force: true });
    node = await nodeToServe(qmp);
    await serveNode(qmp, node);
    faultPoint('live-resize.served');
  }
  if (!isGrowing(key)) return node;
  if (device?.map !== undefined && isDeviceConnected(device)) await remap(key, device.map, device, diskNode);
  rmSync(processPaths(key).growing, { force: true });
  return node;
}

/** Whether a call is growing a disk, or died while it did so. */
export function isGrowing(key: string): boolean {
  return existsSync(processPaths(key).growing);
}

/**
 * Serves a disk again if its users wait for that. Calls that hold the disk's state but do not recover it
 * otherwise must call this.
 *
 * @throws as serveAgain; PluginError `DiskUnresponsive`.
 */
export async function recoverResize(disk: ServedDisk): Promise<void> {
  if (!isGrowing(disk.key)) return;
  await withLiveDisk(disk, (qmp) => serveAgain(disk, qmp));
}
