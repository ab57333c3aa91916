/** Moves a disk's map between its NBD device and its loop device. The files decide the direction, so any process can complete that. */
import { rmSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { syncDirectory } from '../../src/atomic-file.ts';
import { faultPoint } from '../../src/fault-point.ts';
import type { ActivationState } from '../disks/activation-state.ts';
import { flushFile } from '../disks/flush.ts';
import { unhideDevice } from '../disks/hidden-devices.ts';
import { processPaths } from '../disks/paths.ts';
import { loopIdentity, unbindLoop } from '../loop/binding.ts';
import { leadToLoop } from '../loop/loop-map.ts';
import { deviceBelow, loadMap, resumeMap, suspendMap } from '../map/map.ts';
import { asLower } from '../nbd/device.ts';
import { commonPart, type LoopRecord, type ProcessRecord, type Switching } from './records.ts';

/** Milliseconds for the kernel to release a loop device that the map has left. */
const unbindTimeout = 5_000;

export function inodeOf(path: string): string {
  return String(statSync(path, { bigint: true }).ino);
}

/**
 * Leads the map to the device that has the disk's content, and resumes it. The caller holds the disk's state. Safe to repeat.
 *
 * @returns whether the kernel serves the disk.
 * @throws PluginError `CommandFailed`, `FlushFailed`, `LoopFailed`.
 */
export async function leadMap(key: string, { path, nbd, switching }: ProcessRecord): Promise<boolean> {
  const isInKernel = switching !== undefined && inodeOf(path) !== switching.inode;
  if (switching !== undefined && nbd?.map !== undefined) {
    if (isInKernel) {
      // After a power cut, the old file would hide the next writes.
      syncDirectory(dirname(path));
      await leadToLoop(nbd.map, switching);
    } else {
      if ((await deviceBelow(nbd.map)) === `loop${switching.loop}`) {
        await suspendMap(nbd.map);
        faultPoint('kernel.suspended');
        // The guest's next flush does not reach this image.
        await flushFile(switching.path, false);
        await loadMap(nbd.map, asLower(nbd));
        faultPoint('kernel.loaded');
      }
      await resumeMap(nbd.map);
    }
  }
  rmSync(processPaths(key).switching, { force: true });
  return isInKernel;
}

/**
 * Ends a switch: leads the map, and makes the record agree.
 *
 * @throws as leadMap; PluginError `DeviceInUse`, `StateFailed`.
 */
export async function completeSwitch(
  key: string,
  record: ProcessRecord,
  state: Pick<ActivationState<ProcessRecord>, 'handOver' | 'write'>,
): Promise<void> {
  const { switching, nbd, process } = record;
  if (switching === undefined) return;
  const isInKernel = await leadMap(key, record);
  faultPoint('kernel.led');
  if (isInKernel) {
    const { loop, path } = switching;
    const next: LoopRecord = {
      ...commonPart(record),
      path,
      loop,
      map: nbd?.map,
      idle: { pid: process?.pid, nbd },
    };
    state.handOver(next);
    return;
  }
  await releaseLoop(key, switching);
  faultPoint('kernel.unbound');
  state.write({ ...record, switching: undefined });
}

/** Releases the loop device of a switch. The map must not lead there. */
export async function releaseLoop(key: string, { loop, path }: Switching): Promise<void> {
  await unbindLoop(loop, loopIdentity({ key, path }), unbindTimeout);
  unhideDevice(key, `loop${loop}`);
}
