/** Locks of running merges. A process that wants to use an image looks for merges into the images below. */
import { basename, join } from 'node:path';
import { listNames } from './folder.ts';
import { type FileLock, isLocked, readText, tryLockFile } from './lock-file.ts';
import { isRequested, releaseAndRemove, requestLock } from './lock-requests.ts';
import { diskFile, mergesFolder, type SrImage } from './places.ts';
import { isRequestFile } from './request-files.ts';

/** The lock of a merge: it allows to write the only child of an image into that image. */
export interface MergeLock extends Disposable {
  /** A process that inherits these can finish the merge if this one dies. */
  readonly descriptors: readonly number[];
  /** Names the running disk whose process does the merge. That process continues if this one dies. */
  readonly setWriter: (disk: string) => void;
  /** Whether another process needs one of the images. */
  readonly isRequested: () => boolean;
}

/**
 * Locks the merge of an image's only child into the image.
 *
 * @param neighbours images whose merges would conflict with this one.
 * @returns undefined if another merge uses one of the two images.
 */
export function lockMerge(parent: SrImage, neighbours: readonly string[]): MergeLock | undefined {
  const lock = tryLockFile(join(mergesFolder(parent), parent.uuid), 'make');
  if (!(typeof lock === 'object')) return undefined;
  using taken = new DisposableStack();
  taken.use(lock);
  if (isWriterRunning(parent, readText(lock.file))) return undefined;
  if (listMerges(parent).some((uuid) => neighbours.includes(uuid))) return undefined;
  lock.write('');
  taken.move();
  return toMergeLock(lock);
}

function toMergeLock(lock: FileLock): MergeLock {
  return {
    descriptors: lock.descriptors,
    setWriter: (disk) => lock.write(disk),
    isRequested: () => isRequested(lock),
    [Symbol.dispose]: () => releaseAndRemove(lock),
  };
}

/**
 * Lists the uuids of images into which a merge is running.
 *
 * @param own an image whose disk this process has locked. So the merge that the disk's process did is over.
 */
export function listMerges(image: SrImage, own?: string): readonly string[] {
  const folder = mergesFolder(image);
  return listNames(folder).filter((name) => !isRequestFile(name) && isActive(image, join(folder, name), own));
}

/**
 * Asks the merges below an image to stop, and waits for them. Call it after the image is locked and before its chain is read, because later
 * merges see that lock.
 *
 * @param listChain returns the uuids of the image and its ancestors. It may fail while a merge removes a file.
 * @returns the parent of a merge that has not stopped; undefined if all have.
 */
export async function interruptMerges(
  image: SrImage,
  isWriter: boolean,
  listChain: () => readonly string[],
): Promise<string | undefined> {
  const own = isWriter ? image.uuid : undefined;
  for (const parent of listMerges(image, own)) {
    const file = join(mergesFolder(image), parent);
    const isOver = (): boolean => !isActive(image, file, own);
    if (!isBelow(listChain, parent, isOver)) continue;
    if (!(await requestLock(file, isOver))) return parent;
  }
  return undefined;
}

function isBelow(listChain: () => readonly string[], parent: string, isOver: () => boolean): boolean {
  try {
    return listChain().includes(parent);
  } catch (error) {
    // Without a running merge, the chain is really unreadable.
    if (isOver()) throw error;
    return true;
  }
}

/** Whether a merge is running. Removes the lock file of one that is over. */
function isActive(image: SrImage, file: string, own: string | undefined): boolean {
  if (isLocked(file)) return true;
  const disk = readText(file);
  if (disk === undefined) return false;
  if (disk !== own && isWriterRunning(image, disk)) return true;
  const lock = tryLockFile(file, 'find');
  if (typeof lock !== 'object') return lock === 'held';
  // With another text, the file belongs to another merge, which has begun meanwhile.
  const isAnother = readText(file) !== disk;
  if (isAnother) lock[Symbol.dispose]();
  else releaseAndRemove(lock);
  return isAnother;
}

/** Whether the process of a disk continues a merge whose garbage collector has died. */
export function hasOrphanedMerge(disk: SrImage): boolean {
  const folder = mergesFolder(disk);
  return listNames(folder).some(
    (name) => readText(join(folder, name)) === disk.uuid && !isLocked(join(folder, name)),
  );
}

/** Removes the lock files of merges that the process of a disk did before. The caller has seen that they are over. */
export function removeStaleMerges(disk: SrImage): void {
  const folder = mergesFolder(disk);
  for (const name of listNames(folder)) {
    if (readText(join(folder, name)) !== disk.uuid) continue;
    const lock = tryLockFile(join(folder, name), 'find');
    if (typeof lock === 'object') releaseAndRemove(lock);
  }
}

/** Whether the disk that a lock file names is running, so that its process still merges. */
function isWriterRunning(image: SrImage, disk: string | undefined): boolean {
  return disk !== undefined && disk !== '' && isLocked(diskFile({ ...image, uuid: basename(disk) }));
}
