/** Locks an image and its parents for the process of a running disk. */
import { closeSync, constants } from 'node:fs';
import { type Chain, readChain } from '../../formats/chain/index.ts';
import { formatDriver, type ImageFormat } from '../../formats/index.ts';
import {
  findSrImage,
  interruptMerges,
  lockToRead,
  lockToWrite,
  type SrImage,
} from '../../formats/locks/index.ts';
import { recordImageHolder } from '../../src/locks/image-holder.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { isDamage, noteDamage } from './damage.ts';
import { checkImage, frozenImage, ImageBusy, imageInUse, lockTimeout, openLockedImage } from './image.ts';

/**
 * A chain that stays locked until this object is disposed of and all processes that inherited the descriptors
 * have ended.
 */
export interface LockedChain extends Chain, Disposable {
  readonly descriptors: readonly number[];
}

/**
 * Locks an image, either exclusively to write it or shared to read it. Also locks its parents against changes
 * and removal.
 *
 * @throws PluginError `VolumeInUse`, `ImageMissing`, `NotAnImage`, `ImageFrozen`, `ImageDamaged`,
 * `SROutdated`.
 */
export async function lockChain(path: string, format: ImageFormat, readOnly: boolean): Promise<LockedChain> {
  checkImage(path, format);
  const image = findSrImage(path, false);
  return image === undefined
    ? await lockFiles(path, format, readOnly)
    : await lockInSr(image, format, readOnly);
}

/** The lock of the disk alone protects the whole chain; see docs/internals/sr-format.md. */
async function lockInSr(image: SrImage, format: ImageFormat, readOnly: boolean): Promise<LockedChain> {
  const path = image.file;
  const use = await (readOnly ? lockToRead(image, lockTimeout) : lockToWrite(image, lockTimeout));
  if (use === undefined) throw imageInUse(path, image);
  try {
    // Check again under the lock, because the volume could be snapshotted or destroyed until then.
    if (!readOnly && (checkImage(path, format).mode & constants.S_IWUSR) === 0) throw frozenImage(path);
    const uuids = (): readonly string[] =>
      readChain(path, format).images.map((each) => each.path.replace(/^.*\/|\.[^.]*$/g, ''));
    const merging = await interruptMerges(image, !readOnly, uuids);
    if (merging !== undefined) {
      throw new ImageBusy(
        `The image ${path} cannot be used yet, because its parents are being merged below a disk that runs on another host. Try again later, or run gfs2-sr gc run there.`,
      );
    }
    return {
      ...requireWholeChain(path, () => readChain(path, format)),
      descriptors: use.descriptors,
      [Symbol.dispose]: () => use[Symbol.dispose](),
    };
  } catch (error) {
    use[Symbol.dispose]();
    throw error;
  }
}

/**
 * Reads the chain of a disk in an SR, and checks that no image is truncated. Notes damage for the host's list of problems.
 *
 * @throws PluginError `ImageDamaged`; as `read`.
 */
export function requireWholeChain<C extends Pick<Chain, 'images'>>(path: string, read: () => C): C {
  try {
    const chain = read();
    for (const image of chain.images) formatDriver(image.format).requireWhole(image.path);
    return chain;
  } catch (error) {
    if (isDamage(error)) noteDamage({ path, sentence: error.message });
    throw error;
  }
}

/** Locks each file with flock(2), for images outside an SR. No process replaces a locked image. */
async function lockFiles(path: string, format: ImageFormat, readOnly: boolean): Promise<LockedChain> {
  for (;;) {
    const chain = readChain(path, format);
    const descriptors: number[] = [];
    const release = (): void => {
      for (const fd of descriptors.splice(0)) closeSync(fd);
    };
    const isChanged = (): boolean =>
      readChain(path, format)
        .images.map((image) => image.path)
        .join('\n') !== chain.images.map((image) => image.path).join('\n');
    try {
      for (const [index, image] of chain.images.entries()) {
        const shared = index > 0 || readOnly;
        const fd = await openLockedImage(image.path, image.format, shared, shared);
        descriptors.push(fd);
        // Parents get no holder, because many disks on many hosts use them.
        if (index === 0) recordImageHolder(fd);
      }
      if (!isChanged()) return { ...chain, descriptors, [Symbol.dispose]: release };
      release();
    } catch (error) {
      release();
      // An image was merged or replaced before it was locked.
      if (!(error instanceof PluginError && error.name === 'ImageMissing' && isChanged())) throw error;
    }
  }
}
