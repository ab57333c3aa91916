/** Reads the images of other storage repositories, and never changes them. */
import { realpathSync, statSync } from 'node:fs';
import { basename, dirname, isAbsolute } from 'node:path';
import { listFolder, listProcesses, programName, readText, writableFiles } from '../../src/proc.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { type ForeignImage, type ForeignImages, filesOf } from './drivers/image.ts';
import { findInFolder } from './folder.ts';
import { type Activation, findInVolumeGroup, whileActive } from './volume-group.ts';

export {
  type Copying,
  checkCopy,
  copyImage,
  copySourceOf,
  type EmptyImage,
  hasSameContent,
  isEmptyImage,
  openImage,
} from './copy.ts';
export { SourceDigests } from './digest.ts';
export type { OpenImage } from './drivers/driver.ts';
export { type ForeignImage, type ForeignImages, filesOf, nameOfImage } from './drivers/image.ts';
export { SourceStates, waitForNewTimestamps } from './state.ts';
export type { Activation } from './volume-group.ts';

/** A folder or a volume group with images. */
export interface ForeignPlace {
  /** The path of the folder with resolved links, or the name of the volume group. */
  readonly name: string;
  /** Whether the place records the time of writes. Otherwise, only a read of all data shows whether an image has changed. */
  readonly notesWrites: boolean;
  /** @param activation which logical volumes may be activated to read them. */
  find(activation: Activation): Promise<ForeignImages>;
  /** Makes images readable for the duration of an action. */
  whileReadable<T>(images: readonly ForeignImage[], use: () => Promise<T>): Promise<T>;
}

/**
 * Opens the place that a user has typed: a folder, a volume group, or the folder of a volume group in /dev.
 *
 * @throws PluginError `NoSuchPlace`.
 */
export function openPlace(named: string): ForeignPlace {
  // The launcher changes to /, so a relative path would name another folder than the user means.
  if (!isAbsolute(named) && /\/|^\.\.?$/.test(named)) {
    throw new PluginError(
      'NoSuchPlace',
      `${named} is a relative path. Name the folder by its absolute path.`,
    );
  }
  const found = isAbsolute(named) ? statSync(named, { throwIfNoEntry: false }) : undefined;
  const isFolder = found?.isDirectory() === true;
  if (isFolder && dirname(named) !== '/dev') {
    const folder = realpathSync(named);
    return {
      name: folder,
      notesWrites: true,
      find: () => Promise.resolve(findInFolder(folder)),
      whileReadable: (_images, use) => use(),
    };
  }
  if (found?.isFile() === true) {
    throw new PluginError('NoSuchPlace', `${named} is a file. Name its folder: ${dirname(named)}.`);
  }
  if (found?.isBlockDevice() === true) {
    throw new PluginError(
      'NoSuchPlace',
      `${named} is a block device. If it has a qcow2 image, make a link to it in an empty folder (ln -s), and name that folder.`,
    );
  }
  const group = basename(named);
  if (!isFolder && !/^[\w+.][\w+.-]*$/.test(named.replace(/^\/dev\//, ''))) {
    throw new PluginError(
      'NoSuchPlace',
      `There is no folder ${named}. Check the path, and whether its filesystem is mounted.`,
    );
  }
  return {
    name: group,
    notesWrites: false,
    find: (activation) => findInVolumeGroup(group, activation),
    whileReadable: (images, use) =>
      whileActive(
        group,
        images.map(({ file }) => file),
        use,
      ),
  };
}

/**
 * Finds the processes and loop devices of this host that have images open for writing. Readers are allowed, such as backups or other
 * imports.
 *
 * @returns a description of the writer for each image file.
 */
export function findWriters(images: readonly ForeignImage[]): ReadonlyMap<string, string> {
  const paths = new Map(
    images.flatMap(filesOf).flatMap((file) => {
      // An inactive logical volume has no device file, so this host cannot write to it.
      const isThere = statSync(file, { throwIfNoEntry: false }) !== undefined;
      return isThere ? [[realpathSync(file), file] as const] : [];
    }),
  );
  const writers = new Map<string, string>();
  const add = (path: string, writer: string): void => {
    const file = paths.get(path);
    if (file !== undefined) writers.set(file, writer);
  };
  for (const name of listFolder('/sys/block').filter((each) => each.startsWith('loop'))) {
    const path = readText(`/sys/block/${name}/loop/backing_file`);
    if (path !== undefined && readText(`/sys/block/${name}/ro`) === '0') add(path, `the device /dev/${name}`);
  }
  for (const pid of listProcesses()) {
    for (const path of writableFiles(pid)) add(path, `process ${pid} (${programName(pid) ?? '?'})`);
  }
  return writers;
}
