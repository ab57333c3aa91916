import { hasOpen } from '../disks/process.ts';
import { closeImage, listChainNodes, listImageNodes, nodeToServe } from './graph.ts';
import type { Job } from './jobs.ts';
import type { LiveDisk } from './live-disk.ts';
import { forgetMerge } from './merge-job.ts';
import { completeSwitch } from './prepare-image.ts';
import type { Qmp } from './qmp.ts';
import { serveAgain } from './serve-again.ts';

/** The state of a disk's process after its recovery. */
interface RecoveredDisk {
  readonly served: string;
  /** The nodes of the disk's images, from its own to the root. */
  readonly chain: readonly string[];
  readonly merge: Job | undefined;
}

/**
 * Completes the work of dead calls in a disk's process. Afterwards the disk is served, and all images that it
 * does not use are closed. A running merge continues.
 *
 * @throws PluginError `NbdFailed`, `SwitchFailed`.
 */
export async function recoverDisk(disk: LiveDisk, qmp: Qmp): Promise<RecoveredDisk> {
  const served = await serveAgain(disk, qmp);
  const merge = await forgetMerge(qmp);
  const chain = await listChainNodes(qmp, served);
  for (const node of await listImageNodes(qmp)) {
    if (!chain.includes(node)) await closeImage(qmp, node);
  }
  if (hasOpen(disk.pid, disk.path)) return { served, chain, merge };
  // A call gave the name of the disk's image to another file, and died before the switch.
  await completeSwitch(disk, qmp);
  return { served: await nodeToServe(qmp), chain: await listChainNodes(qmp), merge };
}
