/** Gives a disk that the kernel serves an overlay, and a process that serves it. */
import { writeFileSync } from 'node:fs';
import { faultPoint } from '../../src/fault-point.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import type { ActivationState } from '../disks/activation-state.ts';
import { hideDevice, hideDevices } from '../disks/hidden-devices.ts';
import { writeLimits } from '../disks/limits.ts';
import { processPaths } from '../disks/paths.ts';
import { findProcess, killProcess, removeProcessFiles } from '../disks/process.ts';
import type { PreparedImage } from '../disks/running-disk.ts';
import { lockChain } from '../images/chain.ts';
import type { FoundMap } from '../map/map.ts';
import { asLower, connectNbd, dropNbd, hasNbdDevices } from '../nbd/device.ts';
import { laterDevices } from '../nbd/remap.ts';
import { diskNode } from '../qemu/block-nodes.ts';
import { startProcess } from '../qemu/process.ts';
import { commonPart, type IdleProcess, type LoopRecord, type ProcessRecord } from './records.ts';
import { completeSwitch, inodeOf } from './switch.ts';

/**
 * Starts an idle process for an empty image above the disk's raw one.
 *
 * @throws PluginError `NbdFailed`; as lockChain and startProcess.
 */
export async function prepareOverlay(
  key: string,
  map: FoundMap,
  record: LoopRecord,
  state: ActivationState<LoopRecord>,
  image: string,
): Promise<PreparedImage> {
  if (!(await hasNbdDevices())) {
    throw new PluginError(
      'NbdFailed',
      `The running disk of the image ${record.path} needs an NBD device for a snapshot. Load the module nbd.`,
    );
  }
  const note = (idle: IdleProcess): void => state.write({ ...record, idle });
  const abandon = (): Promise<void> => endIdleProcess(key, state);
  try {
    note({});
    using chain = await lockChain(image, 'qcow2', false);
    const { pid, io } = await startProcess(key, chain, false);
    writeLimits(key, {});
    faultPoint('kernel.started');
    const nbd = await connectNbd(
      { socket: processPaths(key).nbd, name: diskNode, readOnly: false },
      (chosen) => {
        note({ pid, nbd: chosen });
        hideDevice(key, asLower(chosen).name);
      },
    );
    note({ pid, nbd });
    faultPoint('kernel.connected');
    const next: ProcessRecord = {
      ...commonPart(record),
      path: image,
      scheme: 'qcow2+file',
      process: { pid, io, depth: chain.images.length },
      nbd: { ...nbd, map: map.name, mapNode: map.node },
      switching: { loop: record.loop, path: record.path, inode: inodeOf(image) },
    };
    return { abandon, switch: () => switchTo(key, next, state) };
  } catch (error) {
    await abandon();
    throw error;
  }
}

async function switchTo(
  key: string,
  next: ProcessRecord,
  { handOver }: ActivationState<LoopRecord>,
): Promise<void> {
  writeFileSync(processPaths(key).switching, '', { mode: 0o600 });
  handOver(next);
  faultPoint('kernel.handed-over');
  await completeSwitch(key, next, { handOver, write: handOver });
}

/** Ends the idle process of a disk. Its image has nothing that the raw one lacks, so it needs no flush. */
export async function endIdleProcess(key: string, state: ActivationState<LoopRecord>): Promise<void> {
  const record = state.read();
  if (record?.idle === undefined) return;
  await killIdleProcess(key, record.idle);
  hideDevices(key, [`loop${record.loop}`]);
  state.write({ ...record, idle: undefined });
}

/** The same without a change of the record. */
export async function killIdleProcess(key: string, { pid, nbd }: IdleProcess): Promise<void> {
  for (const device of [...(nbd === undefined ? [] : [nbd]), ...laterDevices(key).devices])
    await dropNbd(device);
  faultPoint('kernel.disconnected');
  const found = findProcess(key, pid);
  if (found !== undefined) await killProcess(key, found);
  removeProcessFiles(key);
}
