/** Finds the images of a file SR (ext, NFS), `<uuid>.vhd`, `.qcow2` or `.raw`, or those in another folder of disks. */

import { realpathSync, statSync } from 'node:fs';
import { basename } from 'node:path';
import { messageOf } from '../../src/text/error-message.ts';
import { formatOfName } from '../chain/index.ts';
import {
  type ForeignImage,
  type ForeignImages,
  filesOf,
  nameOfImage,
  type SourceFormat,
  type UnknownImage,
} from './drivers/image.ts';
import { sourceDriver } from './drivers/index.ts';
import { findInside } from './drivers/inside.ts';
import { type ImageFile, listImageFiles } from './files.ts';
import { ifRaw, mayBeRaw } from './identify.ts';
import { stateOfFiles } from './state.ts';

/** A file that must still be read. */
interface FoundFile extends ImageFile {
  /** Whether the image is not listed in the folder, and only a parent of an image there. */
  readonly isOutside?: boolean;
  /** Whether a child states its format. */
  readonly isStated?: boolean;
}

/** The result for a file. */
type Read = { readonly found: FoundFile } & (
  | { readonly image: ForeignImage; readonly parentFormat: SourceFormat | undefined }
  | { readonly why: string }
);

/**
 * Finds the images in a folder, and their parents elsewhere.
 *
 * @param folder with resolved links.
 * @throws the filesystem's errors.
 */
export function findInFolder(folder: string): ForeignImages {
  const listed = listImageFiles(folder);
  const unknown = [...listed.unknown];
  const files = new Map<string, Read>();
  for (const found of listed.images) {
    try {
      const file = realpathSync(found.path);
      if (files.has(file)) throw new Error(`it is the same file as ${nameOfImage(file)}`);
      files.set(file, read(folder, found, file));
    } catch (error) {
      unknown.push({ name: basename(found.path), why: messageOf(error) });
    }
  }
  readParents(folder, files);
  refuseSharedExtents(files);
  const stale = findStale(files);
  const images: ForeignImage[] = [];
  for (const [file, each] of files) {
    const name = basename(each.found.path);
    const outdated = stale.get(file);
    if ('why' in each) unknown.push({ name, file, why: each.why });
    else if (outdated === undefined || each.image.isHidden) images.push(each.image);
    else {
      // It can still be the parent of other disks.
      images.push({ ...each.image, isHidden: true });
      unknown.push({ name, ...outdated });
    }
  }
  return { images, unknown };
}

/** Reads each parent in the format that its child states, because the child's guest has seen it in this format. */
function readParents(folder: string, files: Map<string, Read>): void {
  const stated = new Map<string, SourceFormat>();
  // The loop also reaches the parents that it adds.
  for (const [file, child] of files) {
    if ('why' in child) continue;
    const [path, format] = [child.image.parent, child.parentFormat];
    if (path === undefined || format === undefined) continue;
    if ((stated.get(path) ?? format) !== format) {
      const why = `it says that ${path}, on which it builds, is ${format}, and another image says ${stated.get(path)}`;
      files.set(file, { found: child.found, why });
      continue;
    }
    stated.set(path, format);
    const earlier = files.get(path);
    const known = earlier?.found;
    if (earlier !== undefined && known?.format === format && ('image' in earlier || known.isStated)) continue;
    const found = { name: basename(path), path, ...known, format, isStated: true, isNamedRaw: false };
    files.delete(path);
    files.set(path, read(folder, { ...found, isOutside: known === undefined }, path));
  }
}

/** A copy of a descriptor is no second disk. */
function refuseSharedExtents(files: Map<string, Read>): void {
  const owners = new Map<string, string>();
  for (const [file, each] of files) {
    if ('why' in each || each.image.extents === undefined) continue;
    const places = each.image.extents.map((extent) => `${extent.offset} ${extent.file}`);
    const owner = places.map((place) => owners.get(place)).find((name) => name !== undefined);
    if (owner === undefined) for (const place of places) owners.set(place, basename(file));
    else {
      const why = `it has the same extents as ${owner}. Move away the descriptor that its VM does not use`;
      files.set(file, { found: each.found, why });
    }
  }
}

/** Finds the ancestors of refused snapshots. As disks, they would start their VMs with old data. */
function findStale(files: ReadonlyMap<string, Read>): ReadonlyMap<string, Pick<UnknownImage, 'why'>> {
  const stale = new Map<string, Pick<UnknownImage, 'why'>>();
  for (const [file, each] of files) {
    if (!('why' in each)) continue;
    const why = `its newer data is in ${basename(file)}, which cannot be imported. Fix that, or move it away to import the older state`;
    const ancestors = new Set(each.found.namedParents);
    for (const ancestor of ancestors) {
      stale.set(ancestor, { why });
      const next = files.get(ancestor);
      if (next !== undefined && 'image' in next && next.image.parent !== undefined)
        ancestors.add(next.image.parent);
    }
  }
  return stale;
}

function read(folder: string, found: FoundFile, file: string): Read {
  try {
    return { found, ...describe(folder, found, file) };
  } catch (error) {
    const why = messageOf(error);
    if (found.isNamedRaw !== true) return { found, why };
    return {
      found,
      why: `its name says raw, and its content ${found.format}: ${why.replace(/\.$/, '')}. ${ifRaw}`,
    };
  }
}

function describe(
  folder: string,
  { name, path, format, isOutside, isStated, isNamedRaw = false, note }: FoundFile,
  file: string,
): { readonly image: ForeignImage; readonly parentFormat: SourceFormat | undefined } {
  const isDevice = statSync(file).isBlockDevice();
  if (!statSync(file).isFile() && !(isDevice && format === 'qcow2')) {
    throw new Error(`it leads to ${file}, which is no file. Copy that into one`);
  }
  const before = stateOfFiles({ file });
  const { parent, isHidden, ...described } = sourceDriver(format).describe({ path, file, folder });
  const files = filesOf({ file, ...described });
  // A guest could otherwise read the disks of other VMs, by a header that it writes to its raw disk.
  if (isStated !== true && mayBeRaw(path) && (parent !== undefined || files.length > 1)) {
    throw new Error(`it names other files. Rename it to .${format} if it is such an image`);
  }
  // The images of SRs and of libvirt can have parents elsewhere. That needs more evidence of the format than the content.
  const isByContent = isStated !== true && formatOfName(path) !== format;
  if (isByContent && parent?.format !== undefined && 'fault' in findInside(folder, parent.file)) {
    throw new Error(
      `its parent ${parent.file} is outside of ${folder}. Rename it to .${format} if it is such an image`,
    );
  }
  const state = files.length > 1 ? stateOfFiles({ file, ...described }) : before;
  const blocks = files.reduce((sum, each) => sum + statSync(each, { bigint: true }).blocks, 0n);
  const image = {
    ...described,
    name,
    file,
    format,
    parent: parent?.file,
    isHidden: isOutside === true || (isHidden === true && !isNamedRaw),
    isNamedRaw,
    ...(note === undefined || isStated ? {} : { note }),
    // A device has no timestamps and no holes.
    ...(isDevice ? { used: described.size } : { used: blocks * 512n, state }),
  };
  return { image, parentFormat: parent?.format };
}
