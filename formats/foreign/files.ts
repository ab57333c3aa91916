/** Finds the disk images in a folder. */
import { existsSync, readdirSync, realpathSync, type Stats, statSync } from 'node:fs';
import { basename, dirname, extname, join, relative, resolve } from 'node:path';
import { linkTarget } from '../../src/proc.ts';
import { messageOf } from '../../src/text/error-message.ts';
import { isUuid } from '../../src/uuid.ts';
import { formatOfName } from '../chain/index.ts';
import { findDataFile } from '../qcow2/header.ts';
import type { NamedFiles } from './drivers/driver.ts';
import type { SourceFormat, UnknownImage } from './drivers/image.ts';
import { sourceDriver } from './drivers/index.ts';
import { readContent } from './drivers/signature.ts';
import { type Identity, identify, isNamedAsDisk, isSideFile } from './identify.ts';

/** How many levels of folders are searched. */
const deepest = 4;

/** A file with an image. Its header is not checked yet. */
export interface ImageFile extends Omit<Extract<Identity, { kind: 'image' }>, 'kind'> {
  readonly name: string;
  readonly path: string;
  /** The files that may be its parent, with resolved links; see SourceDriver.listNamed. */
  readonly namedParents?: readonly string[];
}

/**
 * Lists the images in a folder. Also lists those one folder deeper, unless the folder has files with the names of an SR's images.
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
  // Sorted, because a snapshot belongs to the first disk on it. Every import must choose the same disk.
  const paths = [
    ...own,
    ...deeper.flatMap(({ path, files = [] }) => (isTaken(path) ? files : [])),
  ].toSorted();
  const files = paths.map(readFile).filter(({ identity }) => identity.kind !== 'other');
  const extents = new Set(files.flatMap(({ named }) => named.extents));
  const disks = files.filter(({ path }) => !extents.has(resolveLinks(path)) && !isReadCache(path));
  const diskPaths = disks.map(({ path }) => path);
  const owners = new Map(disks.flatMap(({ path, identity }) => dataFileOf(path, identity)));
  const images: ImageFile[] = [];
  const unknown: UnknownImage[] = [];
  for (const { path, files: found } of folders) {
    const name = relative(folder, path);
    if (found === undefined) {
      unknown.push({ name, why: 'it is a folder that is too deep to be searched; import it by its path' });
    } else if (!isTaken(path) && deeper.some((each) => each.path === path)) {
      unknown.push({ name, why: 'it is a folder with images, too; import them by its path' });
    }
  }
  for (const { path, identity, named } of disks) {
    const owner = owners.get(path);
    if (owner !== undefined) unknown.push({ name: basename(path), why: `it has the data of ${owner}` });
    else if (identity.kind === 'refused') unknown.push({ name: basename(path), why: identity.why });
    else if (identity.kind === 'image') {
      images.push({ ...identity, name: nameOf(folder, path, diskPaths), path, namedParents: named.parents });
    }
  }
  return { images, unknown };
}

const noFiles: NamedFiles = { extents: [], parents: [] };

function readFile(path: string): {
  readonly path: string;
  readonly identity: Identity;
  readonly named: NamedFiles;
} {
  const identity = readIdentity(path);
  // A header that a guest may have written must not hide other disks.
  const isTrusted = identity.kind === 'image' && identity.isNamedRaw !== true;
  return { path, identity, named: isTrusted ? readNamed(path, identity.format) : noFiles };
}

function readIdentity(path: string): Identity {
  if (isSideFile(path)) return { kind: 'other' };
  const found = findFile(path);
  // A broken link may lead to a filesystem that is not mounted.
  if (found === undefined) return { kind: 'refused', why: whyMissing(path) };
  const isDevice = found.isBlockDevice();
  if (!found.isFile() && !isDevice) {
    const why = `it leads to ${resolveLinks(path)}, which is no file. Copy that into one`;
    return isNamedAsDisk(path) ? { kind: 'refused', why } : { kind: 'other' };
  }
  try {
    return identify({ path, isDevice, size: found.size, content: readContent(path) });
  } catch (error) {
    return { kind: 'refused', why: `it cannot be read (${messageOf(error)}). Check its storage` };
  }
}

function readNamed(path: string, format: SourceFormat): NamedFiles {
  try {
    const file = realpathSync(path);
    const { extents, parents } = sourceDriver(format).listNamed?.(file) ?? noFiles;
    const others = (paths: readonly string[]): readonly string[] =>
      paths.map(resolveLinks).filter((each) => each !== file);
    return { extents: others(extents), parents: others(parents) };
  } catch {
    // The driver reports this error when it describes the image.
    return noFiles;
  }
}

function resolveLinks(path: string): string {
  return existsSync(path) ? realpathSync(path) : path;
}

/** VMware's read cache keeps the hashes of `NAME.vmdk` in a disk of its own. */
function isReadCache(path: string): boolean {
  return path.endsWith('-digest.vmdk') && existsSync(path.replace(/-digest\.vmdk$/, '.vmdk'));
}

function mayBeDisk(path: string): boolean {
  const identity = readIdentity(path);
  return identity.kind === 'image' || (identity.kind === 'refused' && identity.isUnlikely !== true);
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
    const isHidden = entry.name.startsWith('._') || (entry.name.startsWith('.') && !isNamedAsDisk(path));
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

/** The shortest unique name of a file: without its extension, with it, or with its folder. The uuid of an SR's image stands alone. */
function nameOf(folder: string, path: string, paths: readonly string[]): string {
  const isOnly = (nameIt: (each: string) => string): boolean =>
    paths.every((each) => each === path || nameIt(each) !== nameIt(path));
  const stem = (each: string): string => basename(each, extname(each));
  if (isUuid(stem(path)) ? hasFormat(path) : isOnly(stem)) return stem(path);
  return isOnly((each) => basename(each)) ? basename(path) : relative(folder, path);
}

/** The external data file of a qcow2 image, with the name of that image. None if the image has its data itself. */
function dataFileOf(path: string, identity: Identity): readonly (readonly [string, string])[] {
  const isQcow2 = identity.kind === 'image' && identity.format === 'qcow2' && identity.isNamedRaw !== true;
  const name = isQcow2 ? findDataFile(realpathSync(path)) : undefined;
  return name === undefined ? [] : [[resolve(dirname(path), name), basename(path)]];
}
