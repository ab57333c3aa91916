import { readingLimit } from '../../formats/tools/allocation-map.ts';
import { waitsFor } from '../../src/call/deadline.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import type { ChangedBlocks, Handler } from '../../src/smapi/interface.ts';
import { type AttachedSr, getAttached } from '../attached/attached.ts';
import { addPart, addSet, blockSize, cut, emptySet, unpack } from '../cbt/bitmap.ts';
import { type Content, changesUnknown, findDifferingImages, getContent, type Step } from '../cbt/changes.ts';
import { addChangedBlocks } from '../cbt/held-blocks.ts';
import { checkImage } from '../images/chain.ts';
import { ImageLocks } from '../images/lock.ts';
import { readCatalog } from '../store/catalog.ts';

/**
 * Volume.list_changed_blocks: lists the blocks of `key2` that may differ from the snapshot `key`. The data of the
 * snapshot may be destroyed. The list has every changed block, and may have unchanged ones. Blocks beyond the end of
 * `key` count as changed.
 *
 * A block has 65,536 bytes. The first requested block is the highest bit of the first byte. Zeros pad the answer to a
 * multiple of four bytes.
 *
 * @throws NamedError `Sr_not_attached`, `Volume_does_not_exist`; NumberedError `ChangesUnknown` (460, after which
 * clients take a full backup) if the volumes have no common image or were not tracked, or the metadata is damaged or
 * lost; PluginError `VolumeInUse`, `ImagesBusy` while images between them are merged, `InvalidRange`, `ImageDamaged`,
 * `ImageMissing`, `ToolMissing`, `ToolTooOld`; as readCatalog.
 */
export const listChangedBlocks: Handler<'Volume.list_changed_blocks'> = async ({
  sr,
  key,
  key2,
  offset,
  length,
}) => {
  const attached = getAttached(sr);
  using locks = new ImageLocks(attached);
  const { from, to, steps, base } = await readCatalog(attached, async ({ database }) => {
    const contents = { from: getContent(database, key), to: getContent(database, key2) };
    if (contents.from.volume?.readWrite === true) {
      throw changesUnknown(
        `The volume ${contents.from.name} is not a snapshot, so its content may have changed`,
      );
    }
    const found = findDifferingImages(database, contents.from, contents.to);
    await lockImages(attached, locks, contents, found.steps);
    return { ...contents, ...found };
  });
  waitsFor(`the storage of the SR in ${attached.path} to list the data of its images`, readingLimit);
  const size = Number(to.size);
  // All images share one set, because it takes 32 MiB for a disk of 16 TiB.
  const changed = emptySet(size);
  for (const content of [from, to]) addSet(changed, readRecorded(content));
  await addChangedBlocks(
    changed,
    attached.path,
    steps.map(({ image }) => image),
    base,
  );
  addPart(changed, { start: Number(from.size), length: size - Number(from.size) });
  return answer(changed, to.size, offset, BigInt(length));
};

/** Locks the images while they are read, so that no merge changes the images below them. */
async function lockImages(
  sr: AttachedSr,
  locks: ImageLocks,
  { from, to }: { readonly from: Content; readonly to: Content },
  steps: readonly Step[],
): Promise<void> {
  waitsFor(`the storage of the SR in ${sr.path}`);
  if (to.volume !== undefined) await locks.acquireVolume(to.volume, 'its changed blocks are listed', 'read');
  for (const { image } of [from, to]) {
    if (await locks.acquire(image, 'read')) continue;
    throw new PluginError(
      'ImagesBusy',
      'Images of this disk are being merged; ask again when that has ended, or take a full backup.',
    );
  }
  for (const { image, parent } of steps) checkImage(sr.path, image, parent);
}

function readRecorded({ name, changed }: Content): Uint8Array {
  if (changed === undefined) return new Uint8Array();
  try {
    return unpack(changed);
  } catch {
    throw changesUnknown(`The record of the changes since the snapshot ${name} is damaged`);
  }
}

function answer(changed: Uint8Array, size: bigint, offset: bigint, length: bigint): ChangedBlocks {
  if (offset < 0n || offset > size) {
    throw new PluginError(
      'InvalidRange',
      `The disk has ${size} bytes, and the offset ${offset} is outside of it.`,
    );
  }
  const end = length < 0n || offset + length > size ? size : offset + length;
  const first = Number(offset / BigInt(blockSize));
  const part = cut(changed, first, end <= offset ? first : Math.ceil(Number(end) / blockSize));
  return {
    granularity: blockSize,
    bitmap: Buffer.from(part.buffer, part.byteOffset, part.length).toString('base64'),
  };
}
