/** The map in front of a loop device. It refuses the discards of a preallocated image, because they would give its space away. */
import { closeSync, writeFileSync } from 'node:fs';
import { isPreallocated } from '../../formats/raw/preallocation.ts';
import { waitsFor } from '../../src/call/deadline.ts';
import { isBefore } from '../../src/kernel-version.ts';
import { readText } from '../../src/proc.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import {
  createMap,
  devicesBelow,
  type FoundMap,
  type LowerDevice,
  loadMap,
  mapAbove,
  resumeMap,
} from '../map/map.ts';
import { loopPath, openLoop } from './control.ts';
import { flushDeviceFor } from './flush-device.ts';
import { loopIoctls } from './ioctls.ts';

/** A bound loop device, and its image. */
export interface BoundLoop {
  readonly loop: number;
  readonly path: string;
}

/** Later kernels refuse discards by a limit of the map, and ignore the key of a loop device. */
const hasLoopKeys = isBefore(5, 16);

/**
 * Makes the map of a loop device.
 *
 * @throws PluginError `CommandFailed`, `LoopFailed`, as the functions below.
 */
export async function createLoopMap(map: string, bound: BoundLoop): Promise<void> {
  refuseDiscardsBelow(bound);
  waitsFor(`the flush device of the image ${bound.path}`);
  using flushes = await flushDeviceFor(bound.path, bound.loop);
  waitsFor(`device-mapper to make the map of the image ${bound.path}`);
  await createMap(map, { ...asLower(bound), flushes }, false);
  waitsFor(`the storage of the image ${bound.path}`);
  refuseDiscardsAbove(bound);
}

/** Leads a map to a loop device with its present size, and resumes the map. Safe to repeat. */
export async function leadToLoop(map: string, bound: BoundLoop): Promise<void> {
  refuseDiscardsBelow(bound);
  using flushes = await flushDeviceFor(bound.path, bound.loop);
  await loadMap(map, { ...asLower(bound), flushes });
  await resumeMap(map);
  refuseDiscardsAbove(bound);
}

/** The map that leads to a loop device. Undefined for one that a dead call has left without a table. */
export function findLoopMap(loop: number): FoundMap | undefined {
  const map = mapAbove(`loop${loop}`);
  return map !== undefined && sizeOf(map.node) > 0 ? map : undefined;
}

/** Whether a disk's flushes reach the LUN after its data. Without direct I/O, a loop device gets both at the same time. */
export function flushesLun(loop: number): boolean {
  const map = findLoopMap(loop);
  const device = map && devicesBelow(map.name, map.node).find((name) => sizeOf(name) === 0);
  if (device === undefined) return false;
  return device.startsWith('nbd') || readText(`/sys/block/loop${loop}/loop/dio`) === '1';
}

/** The bytes of a device such as `loop3`. */
export function sizeOf(device: string): number {
  return Number(readText(`/sys/block/${device}/size`) ?? 0) * 512;
}

function asLower({ loop }: BoundLoop): LowerDevice {
  return { name: `loop${loop}`, size: sizeOf(`loop${loop}`) };
}

/**
 * A loop device with a key takes no discards, also without a cipher, and neither does a map above it. The kernel checks the key before
 * it stores the new one, so this takes two requests (loop_set_status in drivers/block/loop.c of Linux 4.19).
 */
function refuseDiscardsBelow({ loop, path }: BoundLoop): void {
  if (
    !hasLoopKeys ||
    readText(`/sys/block/loop${loop}/queue/discard_max_bytes`) === '0' ||
    !isPreallocated(path)
  )
    return;
  const device = openLoop(loop, 'r+');
  try {
    for (let request = 0; request < 2; request++) {
      const status = loopIoctls().getStatus(device);
      const result =
        typeof status === 'number' ? status : loopIoctls().setStatus(device, status.name, status.flags, 1);
      if (result < 0)
        throw new PluginError(
          'LoopFailed',
          `The kernel does not change ${loopPath(loop)} (errno ${-result}).`,
        );
    }
  } finally {
    closeSync(device);
  }
}

/** The limit is on the map, because a loop device would keep it for its next user. Each new table resets it. */
export function refuseDiscardsAbove({ loop, path }: BoundLoop): void {
  const map = findLoopMap(loop);
  if (hasLoopKeys || map === undefined) return;
  const limit = `/sys/block/${map.node}/queue/discard_max_bytes`;
  if (readText(limit) !== '0' && isPreallocated(path)) writeFileSync(limit, '0');
}
