import { lstatSync } from 'node:fs';
import { formatDriver } from '../../formats/index.ts';
import { isUsed, lockToWrite } from '../../formats/locks/index.ts';
import { faultPoint } from '../../src/fault-point.ts';
import { log } from '../../src/posix/log.ts';
import { messageOf } from '../../src/text/error-message.ts';
import { inTransaction } from '../catalog/database.ts';
import { toStorageError } from '../catalog/errors.ts';
import { findImage, type Image, isWritable, listChildren, setVirtualSize } from '../catalog/images.ts';
import { type Intent, listIntents, markLongRunning, removeIntent } from '../catalog/intents.ts';
import type { CatalogReader, CatalogWriter } from '../catalog/locked.ts';
import { listSwitching } from '../catalog/merges.ts';
import { listReplacements } from '../catalog/replacements.ts';
import { markFrozen, removeImageFile } from '../images/files.ts';
import { isImageFileLocked } from '../images/image-file-lock.ts';
import { srImage } from '../images/lock.ts';
import { imageFile, imageName } from '../layout/sr-folder.ts';
import { backingOn, setBacking } from '../trees/backing.ts';

/**
 * Completes or undoes the changes of dead calls. A live call holds the exclusive lock of the catalog or the lock of its
 * image as long as its intent exists. So an intent whose image is free belongs to a dead call.
 *
 * An image that cannot be recovered now keeps its intent, and does not block other images.
 *
 * @throws as toStorageError, if a replacement cannot be completed.
 */
export async function recoverIntents(database: CatalogWriter, folder: string): Promise<void> {
  if (listReplacements(database).length > 0) {
    const { replaceFiles } = await import('../trees/replace.ts');
    try {
      replaceFiles(database, folder);
    } catch (error) {
      // The files do not match the rows, so no call may continue.
      throw toStorageError(error, 'a snapshot', folder);
    }
  }
  if (listSwitching(database).length > 0) {
    const { recoverMerges } = await import('../trees/switch.ts');
    await recoverMerges(database, folder);
  }
  for (const intent of listIntents(database)) {
    const image = findImage(database, intent.uuid);
    if (image !== undefined) await attempt(folder, intent, () => recoverImage(database, folder, image));
  }
  // Remove these files last, because other images may name them as parents until their recovery.
  const named = namedParents(database, folder);
  if (named === undefined) return;
  for (const intent of listIntents(database)) {
    if (findImage(database, intent.uuid) !== undefined || named.has(imageName(intent))) continue;
    await attempt(folder, intent, () => removeOrphanedFile(database, folder, intent));
  }
}

async function attempt(folder: string, intent: Intent, recover: () => Promise<void> | void): Promise<void> {
  try {
    await recover();
  } catch (error) {
    log('warning', `the image ${intent.uuid} in ${folder} could not be recovered: ${messageOf(error)}`);
  }
}

/** The parent files that images with intents name. Undefined if a read fails, because any file may be among them then. */
function namedParents(database: CatalogReader, folder: string): ReadonlySet<string> | undefined {
  const named = new Set<string>();
  for (const image of listIntents(database).flatMap(({ uuid }) => findImage(database, uuid) ?? [])) {
    try {
      const { backing } = formatDriver(image.format).readHeader(imageFile(folder, image));
      if (backing !== undefined) named.add(backing.name);
    } catch (error) {
      // A missing or damaged image names none.
      const { errno, code } = error as NodeJS.ErrnoException;
      if (errno !== undefined && code !== 'ENOENT') return undefined;
    }
  }
  return named;
}

function removeOrphanedFile(database: CatalogWriter, folder: string, intent: Intent): void {
  const image = srImage(folder, intent);
  // A copy or the tool of a dead call may write to the image, or a process may read a destroyed volume.
  if (isUsed(image) || !isFree(image.file)) {
    markLongRunning(database, intent);
    return;
  }
  removeImageFile(folder, intent);
  faultPoint('settle.removed');
  removeIntent(database, intent);
}

/**
 * Whether no call is creating the image, because such a call locks the file. A file with two names belongs to another
 * image, so its lock does not count.
 */
function isFree(file: string): boolean {
  return lstatSync(file, { throwIfNoEntry: false })?.nlink !== 1 || !isImageFileLocked(file);
}

async function recoverImage(database: CatalogWriter, folder: string, image: Image): Promise<void> {
  const file = imageFile(folder, image);
  // The disk of a child may still write to this image, if a snapshot died before the disk switched to its overlay.
  if (listChildren(database, image.uuid).some((child) => isUsed(srImage(folder, child)))) return;
  // The disk of the image runs, or the tool of a dead call still uses it.
  using use = await lockToWrite(srImage(folder, image), 0);
  if (use === undefined) return;
  const driver = formatDriver(image.format);
  const inherit = use.descriptors;
  await driver.recover?.(file, inherit);
  const { size, backing: found } = driver.readHeader(file);
  const parent = image.parent === undefined ? undefined : findImage(database, image.parent);
  const expected = backingOn(parent);
  // Some formats store more than the name of the parent. This data may be incomplete.
  const mayBeIncomplete = !driver.changesParent && driver.setBacking !== undefined && expected !== undefined;
  if (mayBeIncomplete || found?.name !== expected?.name || found?.format !== expected?.format) {
    await setBacking(image, file, expected, inherit);
  }
  markFrozen(file, !isWritable(database, image.uuid));
  faultPoint('settle.marked');
  inTransaction(database, () => {
    if (size > image.virtualSize) setVirtualSize(database, image.uuid, size);
    removeIntent(database, image);
  });
}
