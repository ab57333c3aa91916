/** Finds the images of a file SR (ext, NFS), `<uuid>.vhd`, `.qcow2` or `.raw`, or those in another folder of disks. */

import { existsSync, realpathSync, statSync } from 'node:fs';
import { basename } from 'node:path';
import { messageOf } from '../../src/text/error-message.ts';
import { formatDriver } from '../index.ts';
import { readQcow2Header } from '../qcow2/header.ts';
import { readVhdHeader } from '../vhd/header.ts';
import { type ImageFile, listImageFiles } from './files.ts';
import { type ForeignImage, type ForeignImages, nameOfImage } from './image.ts';
import { findParent, findVhdParent, formatOfParent } from './parent.ts';
import { readSignature } from './signature.ts';
import { stateOfFile } from './state.ts';

/** A file that must still be read. */
interface FoundFile extends ImageFile {
  /** Whether the image is outside the folder, and only a parent of an image in the folder. */
  readonly isOutside: boolean;
}

/**
 * Finds the images in a folder, and their parents elsewhere.
 *
 * @param folder with resolved links.
 * @throws the filesystem's errors.
 */
export function findInFolder(folder: string): ForeignImages {
  const listed = listImageFiles(folder);
  const images: ForeignImage[] = [];
  const unknown = [...listed.unknown];
  const left: FoundFile[] = listed.images.map((image) => ({ ...image, isOutside: false }));
  const seen = new Set<string>();
  for (let next = left.shift(); next !== undefined; next = left.shift()) {
    let file: string | undefined;
    try {
      file = realpathSync(next.path);
      const isNew = seen.size < seen.add(file).size;
      if (!isNew && next.isOutside) continue;
      if (!isNew) throw new Error(`it is the same file as ${nameOfImage(file)}`);
      const { image, parent } = describe(next, file);
      images.push(image);
      if (parent !== undefined) left.push(parent);
    } catch (error) {
      const why = messageOf(error);
      unknown.push({ name: basename(next.path), why, ...(file === undefined ? {} : { file }) });
    }
  }
  return { images, unknown };
}

function describe(
  { name, path, format, isOutside }: FoundFile,
  file: string,
): { readonly image: ForeignImage; readonly parent: FoundFile | undefined } {
  const state = stateOfFile(file);
  if (!statSync(file).isFile()) throw new Error(`it leads to ${file}, which is no file. Copy that into one`);
  if (format === 'raw') requireNoHeader(file);
  const { size, backing } = formatDriver(format).readHeader(file);
  const qcow2 = format === 'qcow2' ? readQcow2Header(file) : undefined;
  const vhd = format === 'vhd' ? readVhdHeader(file) : undefined;
  const parent = backing && (vhd === undefined ? findParent(path, backing) : findVhdParent(path, vhd));
  const image = {
    name,
    file,
    format,
    size,
    used: statSync(file, { bigint: true }).blocks * 512n,
    parent,
    isHidden: isOutside || qcow2?.isHidden === true || vhd?.isHidden === true,
    state,
    innerSnapshots: qcow2?.snapshots ?? 0,
  };
  if (parent === undefined || !existsSync(parent)) return { image, parent: undefined };
  const parentFormat = formatOfParent(parent, format, backing?.format);
  const found = { name: basename(parent), path: parent, format: parentFormat, isOutside: true };
  return { image, parent: found };
}

/**
 * Refuses a file that is named as a raw image, but has the header of another format. A VM could not read its copy.
 *
 * @throws Error whose message is a part of a sentence.
 */
function requireNoHeader(file: string): void {
  const format = readSignature(file);
  if (format === undefined) return;
  throw new Error(
    `its name says raw, and its content ${format}. Rename it to .${format}, or convert it (qemu-img convert -f raw -O qcow2) if it is raw`,
  );
}
