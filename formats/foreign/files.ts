/** Finds the disk images in a folder by their names. */
import { existsSync, readdirSync, realpathSync, type Stats, statSync } from 'node:fs';
import { basename, dirname, extname, join, relative, resolve } from 'node:path';
import { linkTarget } from '../../src/proc.ts';
import { isUuid } from '../../src/uuid.ts';
import { formatOfName } from '../chain/index.ts';
import type { ImageFormat } from '../index.ts';
import { findDataFile } from '../qcow2/header.ts';
import type { UnknownImage } from './image.ts';
import { readSignature } from './signature.ts';

/** Other files of SRs: records of changed blocks and of garbage collection. */
const noImages = ['.cbtlog', '.log'];
/** Extensions of disks in other formats. Any other file of at least `smallestDisk` bytes may be a disk, too. */
const otherFormats = ['.ova', '.qcow', '.qed', '.vdi', '.vhdx', '.vmdk', '.xva'];
const smallestDisk = 1 << 20;
/** How many levels of folders are searched. */
const deepest = 4;

/** An image that was found by its name. */
export interface ImageFile {
  readonly name: string;
  readonly path: string;
  readonly format: ImageFormat;
}

/**
 * Lists the images in a folder, or one folder deeper if it has none itself.
 *
 * @returns `unknown` includes other folders with images.
 * @throws the filesystem's errors.
 */
export function listImageFiles(folder: string): {
  readonly images: readonly ImageFile[];
  readonly unknown: readonly UnknownImage[];
} {
  const own = listFiles(folder);
  const hasOwn = own.some(hasFormat);
  const folders = listFolders(folder, deepest);
  const deeper = folders.filter(({ files }) => files?.some(mayBeDisk));
  const isTaken = (path: string): boolean => !hasOwn && dirname(path) === folder;
  const [taken, left] = [
    deeper.filter(({ path }) => isTaken(path)),
    deeper.filter(({ path }) => !isTaken(path)),
  ];
  // Sorted, because a snapshot belongs to the first disk on it. Every import must choose the same disk.
  const paths = [...own, ...taken.flatMap(({ files }) => files ?? [])].toSorted();
  const owners = new Map(paths.flatMap((path) => dataFileOf(path) ?? []));
  const images: ImageFile[] = [];
  const unknown: UnknownImage[] = left.map(({ path }) => ({
    name: relative(folder, path),
    why: 'it is a folder with images, too; import them by its path',
  }));
  for (const { path } of folders.filter(({ files }) => files === undefined)) {
    unknown.push({
      name: relative(folder, path),
      why: 'it is a folder that is too deep to be searched; import it by its path',
    });
  }
  for (const path of paths) {
    const format = formatOfName(path);
    const owner = owners.get(path);
    const found = findFile(path);
    const refuse = (why: string): unknown => unknown.push({ name: basename(path), why });
    if (owner !== undefined) refuse(`it has the data of ${owner}`);
    else if (format !== undefined && found !== undefined) {
      images.push({ name: nameOf(folder, path, paths), path, format });
    } else if (found === undefined) {
      if (mayBeDisk(path)) refuse(whyMissing(path));
    } else if (mayBeDisk(path) || (found.size >= smallestDisk && !isNoImage(path))) {
      const isUnknown = otherFormats.includes(extname(path).toLowerCase());
      refuse(
        isUnknown
          ? 'its format is neither vhd, qcow2 nor raw'
          : 'its name ends in no format (.vhd, .qcow2, .raw)',
      );
    }
  }
  return { images, unknown };
}

function whyMissing(path: string): string {
  const target = linkTarget(path);
  if (target !== undefined) return `it is a link to ${target}, which is missing`;
  return path.includes('\ufffd') ? 'its name is not in UTF-8; rename it' : 'it was removed just now';
}

/** Follows links. Undefined if the file is missing. */
function findFile(path: string): Stats | undefined {
  try {
    return statSync(path, { throwIfNoEntry: false });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ELOOP') return undefined;
    throw error;
  }
}

function hasFormat(path: string): boolean {
  return formatOfName(path) !== undefined;
}

function listFiles(folder: string): readonly string[] {
  return readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
    const path = join(folder, entry.name);
    const isFile = entry.isFile() || entry.isBlockDevice() || (entry.isSymbolicLink() && !isFolder(path));
    // Tools keep other hidden files here.
    const isHidden = entry.name.startsWith('._') || (entry.name.startsWith('.') && !hasFormat(path));
    return isFile && !isHidden ? [path] : [];
  });
}

/** Lists subfolders with their files. Folders below `depth` are not read, and have no `files`. */
function listFolders(
  folder: string,
  depth: number,
): readonly { readonly path: string; readonly files?: readonly string[] }[] {
  return readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
    const path = join(folder, entry.name);
    const isOne = entry.isDirectory() || (entry.isSymbolicLink() && isFolder(path));
    if (!isOne || entry.name.startsWith('.') || entry.name === 'lost+found') return [];
    if (depth === 0) return [{ path }];
    return [{ path, files: listFiles(path) }, ...listFolders(path, depth - 1)];
  });
}

function isFolder(path: string): boolean {
  return findFile(path)?.isDirectory() === true;
}

function isNamedAsDisk(path: string): boolean {
  return hasFormat(path) || [...otherFormats, '.img'].includes(extname(path).toLowerCase());
}

function isNoImage(path: string): boolean {
  return noImages.includes(extname(path).toLowerCase());
}

/** Whether a file may be a disk. A broken link counts, because it may lead to a filesystem that is not mounted. */
function mayBeDisk(path: string): boolean {
  if (isNoImage(path)) return false;
  const found = findFile(path);
  if (isNamedAsDisk(path) || found === undefined || found.isBlockDevice()) return true;
  if (!found.isFile()) return false;
  return (extname(path) === '' && found.size >= smallestDisk) || readSignature(path) !== undefined;
}

/** The shortest unique name of a file: without its extension, with it, or with its folder. A uuid always stands alone. */
function nameOf(folder: string, path: string, paths: readonly string[]): string {
  const isOnly = (nameIt: (each: string) => string): boolean =>
    paths.every((each) => each === path || nameIt(each) !== nameIt(path));
  const stem = (each: string): string => basename(each, extname(each));
  if (isUuid(stem(path)) || isOnly(stem)) return stem(path);
  return isOnly((each) => basename(each)) ? basename(path) : relative(folder, path);
}

/** The external data file of a qcow2 image, with the name of that image. Undefined if the image has its data itself. */
function dataFileOf(path: string): readonly [readonly [string, string]] | undefined {
  const name =
    formatOfName(path) === 'qcow2' && existsSync(path) ? findDataFile(realpathSync(path)) : undefined;
  return name === undefined ? undefined : [[resolve(dirname(path), name), basename(path)]];
}
