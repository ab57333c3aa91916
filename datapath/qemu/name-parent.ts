/** Changes the header of an image that a disk's process has open, after the image below it was merged into a raw one. */
import { basename, dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { readQcow2Header } from '../../formats/qcow2/header.ts';
import { nameOf, unlocked } from '../../formats/qcow2/merge.ts';
import { qemuImg } from '../../formats/tools/qemu-img.ts';
import { syncFile } from '../../src/atomic-file.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { hasOpen } from '../disks/process.ts';
import type { MergePair } from '../disks/running-disk.ts';
import { listChainNodes } from './graph.ts';
import { findJob } from './jobs.ts';
import { type LiveDisk, withLiveDisk } from './live-disk.ts';
import { type Qmp, QmpRefusal } from './qmp.ts';

const job = 'name-parent';
/** Milliseconds between two checks of the job. */
const pause = 5;

/** See DiskMerging.nameParent. */
export async function nameParent(disk: LiveDisk, { parent, child }: MergePair): Promise<boolean> {
  if (!hasOpen(disk.pid, child) || !hasOpen(disk.pid, parent)) return false;
  const name = basename(parent);
  const named = readQcow2Header(child).backing?.name;
  if (named === undefined) return false;
  if (named !== name) {
    if (hasOpen(disk.pid, join(dirname(child), named))) return false;
    if (child === disk.path) await withLiveDisk(disk, (qmp) => nameInProcess(qmp, child, name));
    else await qemuImg(['rebase', '-q', '-u', '-b', name, '-F', 'raw', nameOf(unlocked(child))], child);
  }
  syncFile(child);
  return true;
}

/**
 * The process could write the old header of its own image again, so it makes this change itself. `change-backing-file` would name the
 * format of the image, and not that of the parent. A stream from the direct parent copies nothing, and names both.
 */
async function nameInProcess(qmp: Qmp, image: string, name: string): Promise<void> {
  let why = 'its header has not changed';
  try {
    const [device, base] = await listChainNodes(qmp);
    await qmp.execute('block-stream', { 'job-id': job, device, 'base-node': base, 'backing-file': name });
    while ((await findJob(qmp, job)) !== undefined) await sleep(pause);
  } catch (error) {
    if (!(error instanceof QmpRefusal)) throw error;
    why = error.message;
  }
  if (readQcow2Header(image).backing?.name === name) return;
  throw new PluginError(
    'MergeFailed',
    `The running image ${image} could not be given the parent ${name}: ${why}.`,
  );
}
