/** Reads and writes the label and the superblock of an SR on a block device. */

import { readDevice, writeDevice } from '../../../scsi/disks/device-io.ts';
import { PluginError } from '../../../src/smapi/errors.ts';
import {
  decodeSuperblock,
  type SuperblockText,
  superblockLength,
  superblockOffset,
  withText,
} from '../../layout/gfs2-superblock.ts';
import { decodeLabel, encodeLabel, type Label, labelLength, labelOffset } from '../../layout/label.ts';
import { type Content, recogniseContent, regions } from '../../probe/content.ts';

/** Reads the label and the superblock from the medium. */
export async function readSrContent(device: string): Promise<Content> {
  const bytes = await readDevice(device, labelOffset, labelLength + superblockLength);
  return recogniseContent(new Uint8Array(regions.start[1]), bytes);
}

/**
 * Replaces the label. The caller must keep other writers away with the SR's exclusive catalog lock, or with a
 * claim.
 *
 * @param change returns the new label for the current one; undefined changes nothing.
 * @throws PluginError `LabelMissing`, `LabelTooNew`, `DeviceFailed`.
 */
export async function changeLabel(
  device: string,
  change: (label: Label | undefined) => Label | undefined,
): Promise<void> {
  const area = await readDevice(device, labelOffset, labelLength);
  const state = decodeLabel(area);
  const changed = change(state.kind === 'label' ? state.label : undefined);
  if (changed === undefined) return;
  const { offset, bytes } = encodeLabel(area, changed);
  await writeDevice(device, offset, bytes);
}

/** Changes the lock table or the lock protocol of a filesystem, for the hosts that mount it from now on. */
export async function changeSuperblock(device: string, field: SuperblockText, value: string): Promise<void> {
  const block = await readDevice(device, superblockOffset, superblockLength);
  if (decodeSuperblock(block) === undefined) {
    throw new PluginError('MkfsFailed', `There is no superblock of gfs2 on ${device}; see the kernel's log.`);
  }
  await writeDevice(device, superblockOffset, withText(block, field, value));
}

/** Wipes the superblock, which destroys the filesystem. */
export async function wipeSuperblock(device: string): Promise<void> {
  await writeDevice(device, superblockOffset, new Uint8Array(superblockLength));
}

export async function wipeLabel(device: string): Promise<void> {
  await writeDevice(device, labelOffset, new Uint8Array(labelLength));
}
