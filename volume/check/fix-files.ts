import { lstatSync, rmSync } from 'node:fs';
import { formatDriver, type Inherited } from '../../formats/index.ts';
import { syncDirectory } from '../../src/atomic-file.ts';
import type { AttachedSr } from '../attached/attached.ts';
import { checkChain } from '../images/chain.ts';
import { ImageLocks } from '../images/lock.ts';
import { imageFile, imagesFolder } from '../layout/sr-folder.ts';
import { moveAside } from './aside.ts';
import { parseImageName } from './files.ts';
import type { FileFix } from './findings.ts';

/**
 * Repairs a file under its lock. Safe to repeat after a crash.
 *
 * @returns false if the image is in use. It stays unchanged then.
 * @throws PluginError as qemuImg; errors of the filesystem.
 */
export async function fixFile(sr: AttachedSr, fix: FileFix): Promise<boolean> {
  if (fix.kind === 'name') {
    removeName(imagesFolder(sr.path), fix.name, fix.other);
    return true;
  }
  const image = fix.kind === 'aside' ? findLockable(sr.path, fix.name) : fix.image;
  using locks = new ImageLocks(sr);
  if (image === undefined) {
    if (fix.kind === 'aside') setAside(sr.path, fix.name);
    return true;
  }
  if (!(await locks.acquire(image))) return false;
  if (locks.hasFile(image)) await fixImage(sr.path, fix, locks.inherit(image));
  return true;
}

/** Removes one of two names of a file. Processes that have the file open can still use it. */
function removeName(folder: string, name: string, other: string): void {
  const [found, kept] = [name, other].map((each) =>
    lstatSync(`${folder}/${each}`, { throwIfNoEntry: false }),
  );
  if (found === undefined || found.ino !== kept?.ino) return;
  rmSync(`${folder}/${name}`);
  syncDirectory(folder);
}

async function fixImage(
  folder: string,
  fix: Exclude<FileFix, { kind: 'name' }>,
  inherit: Inherited,
): Promise<void> {
  switch (fix.kind) {
    case 'aside':
      setAside(folder, fix.name);
      return;
    case 'grow':
      // A raw image names no parent, and is too short until it has grown.
      if (formatDriver(fix.image.format).parents.length > 0) checkChain(folder, fix.chain);
      await formatDriver(fix.image.format).grow(imageFile(folder, fix.image), fix.image.virtualSize, inherit);
      return;
    case 'leaks':
      await formatDriver(fix.image.format).freeLeaks?.(imageFile(folder, fix.image), inherit);
      return;
  }
}

/** Returns undefined for a folder or link with the name of an image, because only images have locks. */
function findLockable(folder: string, name: string): ReturnType<typeof parseImageName> {
  const found = lstatSync(`${imagesFolder(folder)}/${name}`, { throwIfNoEntry: false });
  return found?.isFile() === true ? parseImageName(name) : undefined;
}

function setAside(folder: string, name: string): void {
  const path = `${imagesFolder(folder)}/${name}`;
  if (lstatSync(path, { throwIfNoEntry: false }) !== undefined) moveAside(folder, path, name);
}
