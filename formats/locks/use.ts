/**
 * Locks images for their users: one writer, or any number of readers; see docs/internals/sr-format.md.
 *
 * Callers retry for a short time, for two reasons. Hosts that start at the same moment may refuse each other. On gfs2, the kernel of
 * another host can keep a released lock for a moment.
 */
import { closeSync, constants, openSync } from 'node:fs';
import { join } from 'node:path';
import { hostUuid } from '../../src/host-uuid.ts';
import { isShareable, tryLock } from '../../src/locks/flock.ts';
import { waitUntil } from '../../src/wait.ts';
import { listNames } from './folder.ts';
import { isLocked, readText, tryLockFile } from './lock-file.ts';
import { isRequested, releaseAndRemove, requestLock } from './lock-requests.ts';
import { diskFile, readersFolder, type SrImage } from './places.ts';
import { isRequestFile } from './request-files.ts';

/** The lock of a writer or a reader of an image. */
export interface ImageUse extends Disposable {
  /** A process that inherits these holds the lock, too: that of a disk, or a tool. */
  readonly descriptors: readonly number[];
}

/** The lock of a background reader, which stops if a writer needs the image. */
export interface BackgroundRead extends ImageUse {
  /** Whether a writer has requested the image. */
  readonly isRequested: () => boolean;
}

/** Follows the uuid of the host in the lock file of a background reader. */
const givesWay = ' gives way';

/**
 * Locks an image to write or change it. Takes the lock of its disk first, and then looks for readers. Asks background readers to stop.
 *
 * @param timeout milliseconds.
 * @returns undefined if the image is in use.
 */
export async function lockToWrite(image: SrImage, timeout: number): Promise<ImageUse | undefined> {
  return await tryFor(timeout, async () => {
    const lock = lockDisk(image);
    if (lock === undefined) return undefined;
    using taken = new DisposableStack();
    taken.use(lock);
    if (!(await dismissReaders(image))) return undefined;
    taken.move();
    return lock;
  });
}

/** Asks the background readers of an image to stop, and waits for them. Answers whether the image has no readers then. */
export async function dismissReaders(image: SrImage): Promise<boolean> {
  for (const reader of listReaders(image)) {
    const isGone =
      readText(reader)?.endsWith(givesWay) === true && (await requestLock(reader, () => !isHeld(reader)));
    if (!isGone) return false;
  }
  return true;
}

/**
 * Locks an image to read it. Makes the lock file of the reader first, and then looks for a writer. So at least one of the two sees the
 * other.
 *
 * @param timeout milliseconds.
 * @returns undefined if there is a writer.
 */
export async function lockToRead(image: SrImage, timeout: number): Promise<ImageUse | undefined> {
  return await tryFor(timeout, async () => tryToRead(image, ''));
}

/** Locks an image for a background reader. Tries only once. */
export function readInBackground(image: SrImage): BackgroundRead | undefined {
  return tryToRead(image, givesWay);
}

/** Whether an image has a writer or readers. May miss a process that starts at this moment. */
export function isUsed(image: SrImage): boolean {
  return isDiskLocked(image) || listReaders(image).length > 0;
}

async function tryFor<T>(timeout: number, attempt: () => Promise<T | undefined>): Promise<T | undefined> {
  let taken: T | undefined;
  const take = async (): Promise<boolean> => {
    taken = await attempt();
    return taken !== undefined;
  };
  await waitUntil(take, { timeout, every: 100, atFirst: 2, isContended: true });
  return taken;
}

function lockDisk(image: SrImage): ImageUse | undefined {
  if (image.staysOpen) return lockImage(image.file);
  const lock = tryLockFile(diskFile(image), 'make');
  if (!(typeof lock === 'object')) return undefined;
  using taken = new DisposableStack();
  taken.use(lock).write(hostUuid() ?? '');
  taken.move();
  return lock;
}

/** Locks the file of an image itself. A missing file counts as locked by the caller. */
function lockImage(file: string): ImageUse | undefined {
  let fd: number;
  try {
    fd = openSync(file, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    return { descriptors: [], [Symbol.dispose]() {} };
  }
  const close = (): void => closeSync(fd);
  if (tryLock(fd, 'exclusive')) return { descriptors: [fd], [Symbol.dispose]: close };
  close();
  return undefined;
}

function tryToRead(image: SrImage, text: string): BackgroundRead | undefined {
  const lock = tryLockFile(join(readersFolder(image), `${image.uuid}.${crypto.randomUUID()}`), 'make');
  if (!(typeof lock === 'object')) return undefined;
  using taken = new DisposableStack();
  taken.adopt(lock, releaseAndRemove).write(`${hostUuid() ?? ''}${text}`);
  if (isWritten(image)) return undefined;
  taken.move();
  return {
    descriptors: lock.descriptors,
    isRequested: () => isRequested(lock),
    [Symbol.dispose]: () => releaseAndRemove(lock),
  };
}

/** Whether a process has the lock of an image's disk. With `staysOpen`, this includes readers of the file. */
function isDiskLocked(image: SrImage): boolean {
  if (!image.staysOpen) return isLocked(diskFile(image));
  const lock = lockImage(image.file);
  lock?.[Symbol.dispose]();
  return lock === undefined;
}

/** Whether an image has a writer. May miss a process that starts at this moment. */
export function isWritten(image: SrImage): boolean {
  if (!image.staysOpen) return isDiskLocked(image);
  return !canShare(image.file);
}

function canShare(file: string): boolean {
  let fd: number;
  try {
    fd = openSync(file, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return true;
    throw error;
  }
  try {
    return isShareable(fd);
  } finally {
    closeSync(fd);
  }
}

/** Lists the lock files of an image's readers. Removes stale ones. */
export function listReaders(image: SrImage): readonly string[] {
  const folder = readersFolder(image);
  return listNames(folder)
    .filter((name) => name.startsWith(`${image.uuid}.`) && !isRequestFile(name))
    .map((name) => join(folder, name))
    .filter(isHeld);
}

/** Whether the lock file of a reader is locked. Removes it if not. */
function isHeld(file: string): boolean {
  if (isLocked(file)) return true;
  const lock = tryLockFile(file, 'find');
  if (typeof lock === 'object') releaseAndRemove(lock);
  return lock === 'held';
}
