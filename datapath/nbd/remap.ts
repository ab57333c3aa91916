/**
 * Grows the map of a disk: connects another NBD device, and moves the map to it. Each step can be repeated, also after a call that died.
 *
 * A file in the disk's folder lists these NBD devices, so that a call that dies leaves none behind.
 */

import { writeFileAtomically } from '../../src/atomic-file.ts';
import { faultPoint } from '../../src/fault-point.ts';
import { readText } from '../../src/proc.ts';
import { hideDevices } from '../disks/hidden-devices.ts';
import { processPaths } from '../disks/paths.ts';
import { clearMap, deviceBelow, loadMap, resumeMap } from '../map/map.ts';
import { asLower, connectNbd, countClients, dropNbd, type NbdDevice } from './device.ts';

/** The NBD devices of a disk, except the one in its record. */
interface LaterDevices {
  /** The devices that the map has used. The last one is recorded before it is connected. */
  readonly devices: readonly NbdDevice[];
  /** Whether the map is to move to the last device, and may not have done so yet. */
  readonly isMoving: boolean;
}

/**
 * Leads a suspended map to the server's current export, and resumes it. A connection that has survived stays.
 *
 * @param first the NBD device in the disk's record.
 * @param name of the server's export.
 * @throws PluginError `NbdFailed`, `CommandFailed`.
 */
export async function remap(key: string, map: string, first: NbdDevice, name: string): Promise<void> {
  const { socket } = first;
  const { devices, isMoving } = laterDevices(key);
  const last = devices.at(-1);
  if (!(isMoving && last !== undefined && (await deviceBelow(map)) === asLower(last).name)) {
    await clearMap(map);
    const kept = await dropOthers(key, map, first);
    if (isMoving || countClients(socket) === 0) {
      const note = (device: NbdDevice): void =>
        noteDevices(key, { devices: [...kept, device], isMoving: true });
      const next = await connectNbd({ socket, name, readOnly: false }, note);
      note(next);
      faultPoint('live-resize.next-connected');
      await loadMap(map, asLower(next));
    }
  }
  faultPoint('live-resize.connected');
  await resumeMap(map);
  faultPoint('live-resize.resumed');
  noteDevices(key, { devices: await dropOthers(key, map, first), isMoving: false });
}

/** Disconnects all NBD devices except the one in use, and returns that one. */
async function dropOthers(key: string, map: string, first: NbdDevice): Promise<readonly NbdDevice[]> {
  const current = await deviceBelow(map);
  const all = [first, ...laterDevices(key).devices];
  for (const device of all) if (asLower(device).name !== current) await dropNbd(device);
  return all.filter((device) => asLower(device).name === current).slice(-1);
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
