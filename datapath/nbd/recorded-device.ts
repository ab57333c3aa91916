/** Connects the block device of a disk, and keeps the disk's record in step. */
import type { ActivationRecord, ActivationState } from '../disks/activation-state.ts';
import type { NbdServer } from './device.ts';
import { connectDevice, type DiskDevice, removeDevice } from './disk-device.ts';

/** The record of a disk that an NBD server serves. */
export interface DeviceRecord extends ActivationRecord {
  /** The block device that is connected to the server, or will be. Absent if no user needs one. */
  readonly nbd?: DiskDevice;
  /** A device that is being added to a running disk. Its failure does not concern the disk's other users. */
  readonly addedNbd?: DiskDevice | undefined;
}

/**
 * Gives a device to a disk that runs without one, because only xapi has used it so far.
 *
 * @param canGrow as for connectDevice.
 * @returns the new record.
 * @throws as connectDevice.
 */
export async function addDevice<R extends DeviceRecord>(
  key: string,
  server: NbdServer,
  canGrow: boolean,
  record: R,
  state: ActivationState<R>,
): Promise<R> {
  await removeDevice(key, record.addedNbd);
  const note = (addedNbd: DiskDevice): void => state.write({ ...record, addedNbd });
  const nbd = await connectDevice(key, server, canGrow, note);
  const added = { ...record, nbd, addedNbd: undefined };
  state.write(added);
  return added;
}

/** Removes the devices of a disk whose process has ended. */
export async function removeDevices(key: string, record: DeviceRecord | undefined): Promise<void> {
  await removeDevice(key, record?.nbd ?? record?.addedNbd);
}
