import { hasOpen } from '../disks/process.ts';
import { closeImage, listChainNodes, listImageNodes, nodeToServe } from './graph.ts';
import type { LiveDisk } from './live-disk.ts';
import { endMergeJob } from './merge-job.ts';
import { completeSwitch } from './prepare-image.ts';
import type { Qmp } from './qmp.ts';
import { serveAgain } from './serve-again.ts';

/** The state of a disk's process after its recovery. */
interface RecoveredDisk {
  readonly served: string;
  /** The nodes of the disk's images, from its own to the root. */
  readonly chain: readonly string[];
}

/**
 * Completes the work of dead calls in a disk's process. Afterwards the disk is served, and all images that it
 * does not use are closed.
 *
 * @throws PluginError `NbdFailed`, `SwitchFailed`.
 */
export async function recoverDisk(disk: LiveDisk, qmp: Qmp): Promise<RecoveredDisk> {
  const served = await serveAgain(disk, qmp);
  await endMergeJob(qmp);
  const chain = await listChainNodes(qmp, served);
  await closeUnused(qmp, chain);
  if (hasOpen(disk.pid, disk.path)) return { served, chain };
  // A call gave the name of the disk's image to another file, and died before the switch.
  await completeSwitch(disk, qmp);
  return { served: await nodeToServe(qmp), chain: await listChainNodes(qmp) };
}

/** Repeats that while it helps, because an image can only be closed after its child. */
async function closeUnused(qmp: Qmp, chain: readonly string[]): Promise<void> {
  for (let before = Number.POSITIVE_INFINITY; ;) {
    const unused = (await listImageNodes(qmp)).filter((node) => !chain.includes(node));
    if (unused.length === 0 || unused.length >= before) return;
    for (const node of unused) await closeImage(qmp, node);
    before = unused.length;
  }
}
