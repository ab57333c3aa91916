/** Describes images to QEMU. All formats and files are explicit, so that QEMU guesses no format and follows no header. */
import { closeSync, openSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { eachExtent } from '../../tools/allocation-map.ts';
import type { DataPart } from '../../tools/data-size.ts';
import type { ForeignImage } from './image.ts';

/** Milliseconds for all data of an image. */
export const limit = 7 * 24 * 3_600_000;

/** The options of QEMU's blockdev-add. */
export type BlockNode = Readonly<Record<string, unknown>>;

/** QEMU's options for a file or a block device. */
export function fileNode(filename: string): BlockNode {
  return { driver: statSync(filename).isBlockDevice() ? 'host_device' : 'file', filename };
}

export function toName(node: BlockNode): string {
  return `json:${JSON.stringify(node)}`;
}

/** The parents of a qcow2 or VHD image. */
export function parentsNode(parents: readonly ForeignImage[]): BlockNode | null {
  const [image, ...rest] = parents;
  if (image === undefined) return null;
  const file = fileNode(image.file);
  if (image.format === 'raw') return { driver: 'raw', file };
  if (image.format === 'qcow2') return { driver: 'qcow2', file, backing: parentsNode(rest) };
  // The view of a VHD is complete, so QEMU never reads from its parent. It only needs to know that there is one.
  return { driver: 'null-co', size: Number(image.size), 'read-zeroes': true };
}

/** Lists the data of a node whose data is all in one file. */
export async function eachMappedPart(
  node: BlockNode,
  file: string,
  size: number,
  take: (part: DataPart) => void,
): Promise<void> {
  await eachExtent(node, file, size, ({ length, data, offset }) => {
    if (data) take({ length, place: offset === undefined ? undefined : { file, offset } });
  });
}

/** Opens a new file for QEMU to read. The file is unlinked, so a crash leaves nothing behind. */
export function openScratchFile(opened: DisposableStack): number {
  const path = join(tmpdir(), `gfs2-sr-import-${crypto.randomUUID()}`);
  const fd = opened.adopt(openSync(path, 'wx+', 0o600), closeSync);
  rmSync(path);
  return fd;
}

/** Moves the files of a stack into the result of a driver's `open`. */
export function closing(opened: DisposableStack): Disposable {
  const moved = opened.move();
  return { [Symbol.dispose]: () => moved.dispose() };
}
