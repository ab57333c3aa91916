/**
 * Changes a disk's block device that is a map: connects another NBD device, and moves the map to it.
 *
 * A file in the disk's folder lists these NBD devices, so that a call that dies leaves none behind.
 */

import { writeFileAtomically } from '../../src/atomic-file.ts';
import { faultPoint } from '../../src/fault-point.ts';
import { readText } from '../../src/proc.ts';
import { hideDevices } from '../disks/hidden-devices.ts';
import { processPaths } from '../disks/paths.ts';
import { connectNbd, countClients, dropNbd, type NbdDevice } from './device.ts';
import type { DeviceChange } from './device-change.ts';
import { clearMap, loadMap, numberBelow, resumeMap, suspendMap } from './map.ts';

/** The NBD devices of a disk, except the one in its record. */
interface LaterDevices {
  /** The devices that the map has used. The last one is recorded before it is connected. */
  readonly devices: readonly NbdDevice[];
  /** Whether the map is to move to the last device, and may not have done so yet. */
  readonly isMoving: boolean;
}

/**
 * Changes a map that the disk's users have open.
 *
 * @param first the NBD device in the disk's record.
 */
export function remapping(key: string, map: string, first: NbdDevice): DeviceChange {
  const { socket } = first;
  /** Disconnects all NBD devices except the one in use. */
  const dropOthers = async (): Promise<readonly NbdDevice[]> => {
    const current = await numberBelow(map);
    const all = [first, ...laterDevices(key).devices];
    for (const device of all) if (device.number !== current) await dropNbd(device);
    return all.filter(({ number }) => number === current).slice(-1);
  };
  return {
    require() {},
    suspend: () => suspendMap(map),
    async reconnect(name) {
      const { devices, isMoving } = laterDevices(key);
      if (isMoving && (await numberBelow(map)) === devices.at(-1)?.number) return;
      await clearMap(map);
      const kept = await dropOthers();
      if (!isMoving && countClients(socket) > 0) return;
      const server = { socket, name, readOnly: false };
      const note = (device: NbdDevice): void =>
        noteDevices(key, { devices: [...kept, device], isMoving: true });
      const next = await connectNbd(server, note);
      note(next);
      faultPoint('live-resize.next-connected');
      await loadMap(map, next);
    },
    async resume() {
      await resumeMap(map);
      faultPoint('live-resize.resumed');
      noteDevices(key, { devices: await dropOthers(), isMoving: false });
    },
  };
}

/** The NBD devices that a disk's map has used since the disk was activated. */
export function laterDevices(key: string): LaterDevices {
  const text = readText(processPaths(key).devices);
  return text === undefined ? { devices: [], isMoving: false } : (JSON.parse(text) as LaterDevices);
}

/** The list has the device in use, and the next one. */
function noteDevices(key: string, devices: LaterDevices): void {
  writeFileAtomically(processPaths(key).devices, JSON.stringify(devices));
  hideDevices(
    key,
    devices.devices.map(({ number }) => `nbd${number}`),
  );
}
