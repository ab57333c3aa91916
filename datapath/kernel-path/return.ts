/** Moves a disk from its process back to a loop device. The disk has only its overlay and its raw image. */
import { closeSync, constants, openSync, writeFileSync } from 'node:fs';
import { faultPoint } from '../../src/fault-point.ts';
import { lock } from '../../src/locks/flock.ts';
import { recordImageHolder } from '../../src/locks/image-holder.ts';
import type { ActivationState } from '../disks/activation-state.ts';
import { isGuest } from '../disks/domains.ts';
import { hideDevice } from '../disks/hidden-devices.ts';
import { processPaths } from '../disks/paths.ts';
import { lockTimeout } from '../images/image.ts';
import { bindLoop, loopIdentity } from '../loop/binding.ts';
import { loadLoopModule } from '../loop/control.ts';
import { suspendMap } from '../map/map.ts';
import { countClients } from '../nbd/device.ts';
import { copiesUnderWay } from '../qemu/copy-job.ts';
import type { LiveDisk } from '../qemu/live-disk.ts';
import { isPaused } from '../qemu/pausing.ts';
import type { ProcessRecord } from './records.ts';
import { completeSwitch, inodeOf } from './switch.ts';

/** Whether the map is the only user of a disk's process. dom0 may connect to the NBD server at any time. */
export function canReturn(disk: LiveDisk, { nbd, domains }: ProcessRecord): boolean {
  if (disk.io.cache?.hasRawRoot !== true || nbd?.map === undefined || !domains.every(isGuest)) return false;
  return !isPaused(disk) && copiesUnderWay(disk).length === 0 && countClients(nbd.socket) === 1;
}

/**
 * See RunningDisk.returnToKernel.
 *
 * @param whileHeld runs while the map is suspended.
 */
export async function returnToKernel(
  { key, path }: LiveDisk,
  state: ActivationState<ProcessRecord>,
  parent: string,
  whileHeld: () => Promise<void>,
): Promise<void> {
  const record = state.read();
  if (record?.nbd?.map === undefined) throw new RangeError(`The disk of ${path} has no map.`);
  await loadLoopModule();
  const inode = inodeOf(path);
  try {
    await bindParent(key, parent, (loop) =>
      state.write({ ...record, switching: { loop, path: parent, inode } }),
    );
    faultPoint('kernel.bound');
    writeFileSync(processPaths(key).switching, '', { mode: 0o600 });
    await suspendMap(record.nbd.map);
    faultPoint('kernel.held');
    await whileHeld();
  } finally {
    await completeSwitch(key, state.read() ?? record, state);
  }
}

/** The parent is still frozen, so that no URI can start it. */
async function bindParent(key: string, path: string, onChosen: (loop: number) => void): Promise<void> {
  const image = openSync(path, constants.O_RDWR | constants.O_NOFOLLOW);
  try {
    await lock(image, 'exclusive', lockTimeout, `the image ${path}`);
    recordImageHolder(image);
    await bindLoop(image, loopIdentity({ key, path }), false, (loop) => {
      onChosen(loop);
      hideDevice(key, `loop${loop}`);
    });
  } finally {
    closeSync(image);
  }
}
