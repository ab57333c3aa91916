/** Image files and their locks. A locked image is active. */
import { closeSync, constants, fstatSync, lstatSync, openSync, type Stats } from 'node:fs';
import { missingImage } from '../../formats/chain/index.ts';
import { formatDriver, type ImageFormat } from '../../formats/index.ts';
import { findUser, type SrImage } from '../../formats/locks/index.ts';
import { waitsFor } from '../../src/call/deadline.ts';
import { lock } from '../../src/locks/flock.ts';
import { findImageHolder, type ImageHolder } from '../../src/locks/image-holder.ts';
import { PluginError } from '../../src/smapi/errors.ts';

/**
 * Milliseconds to try for the lock. On gfs2 the first try can fail because another host still caches a lock
 * that it has released.
 */
export const lockTimeout = 1_000;

/** The error for an image whose lock another process holds. */
export class ImageBusy extends PluginError {
  constructor(message: string) {
    super('VolumeInUse', message);
  }
}

/** How often an image's file may be replaced while a call waits for its lock. */
const replacements = 5;

/**
 * Checks that an image exists and can be served.
 *
 * @returns the status of its file.
 * @throws PluginError `ImageMissing`, `NotAnImage`.
 */
export function checkImage(path: string, format: ImageFormat): Stats {
  waitsFor(`the storage of the image ${path}`);
  let found: Stats;
  try {
    found = lstatSync(path);
  } catch (error) {
    throw openFailed(path, error);
  }
  checkServable(path, format, found);
  return found;
}

/**
 * Opens an image and locks its file, exclusively or shared. A loop device or process that keeps the
 * descriptor also keeps the lock.
 *
 * @returns the descriptor.
 * @throws PluginError `VolumeInUse`, `ImageMissing`, `NotAnImage`, `ImageFrozen`.
 */
export async function openLockedImage(
  path: string,
  format: ImageFormat,
  readOnly: boolean,
  shared: boolean,
): Promise<number> {
  for (let tries = 1; ; tries++) {
    checkImage(path, format);
    const image = openImage(path, readOnly);
    try {
      await lockImage(image, path, shared);
      // Check again under the lock, because the volume could be resized or destroyed until then.
      const found = fstatSync(image);
      if (lstatSync(path, { throwIfNoEntry: false })?.ino === found.ino) {
        checkServable(path, format, found);
        if (!readOnly && (found.mode & constants.S_IWUSR) === 0) throw frozenImage(path);
        return image;
      }
    } catch (error) {
      closeSync(image);
      throw error;
    }
    closeSync(image);
    // Another file has replaced the image.
    if (tries === replacements) throw missingImage(path);
  }
}

function openImage(path: string, readOnly: boolean): number {
  try {
    return openSync(path, (readOnly ? constants.O_RDONLY : constants.O_RDWR) | constants.O_NOFOLLOW);
  } catch (error) {
    throw openFailed(path, error);
  }
}

function checkServable(path: string, format: ImageFormat, found: Stats): void {
  if (!found.isFile()) throw new PluginError('NotAnImage', `${path} is not a regular file.`);
  formatDriver(format).checkLength?.(path, found.size);
}

/**
 * The error for an image of a snapshot. A snapshot removes the write permission of its image under the
 * image's lock. Root could still write it, so activations check the mode.
 */
export function frozenImage(path: string): PluginError {
  return new PluginError(
    'ImageFrozen',
    `The image ${path} is part of a snapshot, and cannot be written. Get the volume's URI again (Volume.stat).`,
  );
}

function openFailed(path: string, error: unknown): PluginError {
  const { code } = error as NodeJS.ErrnoException;
  if (code === 'ENOENT' || code === 'ENOTDIR') {
    return missingImage(path);
  }
  return new PluginError('ImageUnusable', `The image ${path} cannot be opened (${code ?? error}).`, {
    cause: error,
  });
}

async function lockImage(image: number, path: string, shared: boolean): Promise<void> {
  try {
    await lock(image, shared ? 'shared' : 'exclusive', lockTimeout, `the image ${path}`);
  } catch (error) {
    if (!(error instanceof PluginError && error.name === 'LockTimeout')) throw error;
    throw refusal(path, findImageHolder(image, path));
  }
}

/** The error for an image of an SR that is in use. */
export function imageInUse(path: string, image: SrImage): PluginError {
  return refusal(path, findUser(image));
}

function refusal(path: string, holder: ImageHolder): PluginError {
  switch (holder.where) {
    case 'here':
      return new ImageBusy(`The image ${path} is in use on this host, locked by ${holder.name}.`);
    case 'host':
      return new ImageBusy(
        `The image ${path} is in use on the host ${holder.uuid}; deactivate it there first. If the VM there is off, its disk is free within minutes.`,
      );
    case 'unknown':
      return new ImageBusy(
        `The image ${path} is locked by another host, or by a process that this host does not show; deactivate it there first.`,
      );
  }
}
