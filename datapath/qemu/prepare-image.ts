/** Puts a new image on top of a running disk's current one. */
import { faultPoint } from '../../src/fault-point.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import type { PreparedImage } from '../disks/running-disk.ts';
import { leafNodes } from './block-nodes.ts';
import { shareCache } from './caches.ts';
import { closeImage, generationOf, leafNodeName, listImageNodes, topNode } from './graph.ts';
import { type LiveDisk, withLiveDisk } from './live-disk.ts';
import { type Qmp, QmpRefusal } from './qmp.ts';

/**
 * Opens an empty image in the process of a running disk. The image builds on the disk's current one.
 *
 * @throws PluginError `SwitchFailed` with QEMU's words.
 */
export async function prepareImage(disk: LiveDisk, qmp: Qmp, path: string): Promise<PreparedImage> {
  const node = await openImage(disk, qmp, path);
  return {
    switch: () => withLiveDisk(disk, (later) => switchTo(disk, later, node)),
    abandon: () => withLiveDisk(disk, (later) => closeImage(later, node)),
  };
}

/** Makes a disk write to the file that has the name of its image now. */
export async function completeSwitch(disk: LiveDisk, qmp: Qmp): Promise<void> {
  await switchTo(disk, qmp, await openImage(disk, qmp, disk.path));
}

async function openImage(disk: LiveDisk, qmp: Qmp, path: string): Promise<string> {
  const open = await listImageNodes(qmp);
  const node = leafNodeName(1 + Math.max(...open.map(generationOf)));
  try {
    for (const each of leafNodes(node, path, disk.io, { backing: null, depth: open.length + 1 })) {
      await qmp.execute('blockdev-add', each);
      faultPoint(`live.added-${each.driver}`);
    }
  } catch (error) {
    await closeImage(qmp, node);
    throw toFailure(disk, error);
  }
  faultPoint('live.opened');
  return node;
}

async function switchTo(disk: LiveDisk, qmp: Qmp, node: string): Promise<void> {
  try {
    await qmp.execute('blockdev-snapshot', { node: await topNode(qmp), overlay: node });
  } catch (error) {
    throw toFailure(disk, error);
  }
  faultPoint('live.switched');
  await shareCache(disk, qmp);
}

function toFailure({ path }: LiveDisk, error: unknown): unknown {
  if (!(error instanceof QmpRefusal)) return error;
  return new PluginError(
    'SwitchFailed',
    `The running disk of the image ${path} could not be given a new image: ${error.message}.`,
    { cause: error },
  );
}
