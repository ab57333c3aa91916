/** The ways to reach a disk that a tapdisk serves. */
import { deviceImplementations } from '../disks/device-link.ts';
import type { Implementation } from '../disks/driver.ts';
import { hasNbdDevices, prepareNbdDevices } from '../nbd/device.ts';
import { tapdiskPaths } from '../tapdisk/paths.ts';
import { isTapbackRunning } from '../tapdisk/tapback.ts';

/** tapdisk has one socket for each disk, and accepts any export name. */
export const exportName = 'disk';

/**
 * Lists where a disk will be when it is active. xapi's block script resolves links of sockets as it does
 * those of devices. The name of tapdisk's socket then tells tapback which tapdisk serves the disk.
 *
 * @param key of its image.
 */
export async function listImplementations(key: string): Promise<readonly Implementation[]> {
  const socket = `nbd:unix:${tapdiskPaths(key).nbd}:exportname=${exportName}`;
  if (isTapbackRunning()) {
    return [
      ['XenDisk', { params: socket, extra: {}, backend_type: 'vbd3' }],
      ['Nbd', { uri: socket }],
    ];
  }
  const device = (await prepareNbdDevices()) ? deviceImplementations(key) : [];
  return [...device, ['Nbd', { uri: socket }]];
}

/** Whether guests need a block device of the kernel to reach a disk. */
export async function needsBlockDevice(): Promise<boolean> {
  return !isTapbackRunning() && (await hasNbdDevices());
}
