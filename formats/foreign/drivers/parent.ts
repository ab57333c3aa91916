/** Finds the parent of an image by the names in its header. */
import { existsSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, extname, join, resolve } from 'node:path';
import { isUuid } from '../../../src/uuid.ts';
import { formatOfName } from '../../chain/index.ts';
import type { Backing } from '../../driver/index.ts';
import { formatDriver, type ImageFormat, isImageFormat } from '../../index.ts';
import { readVhdHeader, type VhdHeader } from '../../vhd/header.ts';
import type { Description } from './driver.ts';
import { readFixedFooter } from './fixed-footer.ts';
import { readContent } from './signature.ts';

/**
 * Finds the file of a parent.
 *
 * A relative name starts at the folder of the image, as in QEMU. If the image is a link, the folder of its target comes next. SRs name
 * parents by an old mount point, so a missing parent with a uuid as its name is also searched beside the image.
 *
 * @param path of the image, with unresolved links.
 * @returns the path with resolved links, or the path in the header if there is no such file.
 */
export function findParent(path: string, { name }: Backing): string {
  const plain = name.replace(/^file:(\/\/)?/, '');
  const named = resolve(dirname(path), plain);
  const isOfSr = isUuid(basename(plain, extname(plain)));
  const places = [
    named,
    resolve(dirname(realpathSync(path)), plain),
    ...(isOfSr ? [join(dirname(path), basename(plain))] : []),
  ];
  const found = places.find((place) => existsSync(place));
  return found === undefined ? named : realpathSync(found);
}

/**
 * Finds the parent of a VHD by all names in its header: absolute paths, relative paths, and paths of Windows.
 *
 * @returns as findParent.
 * @throws Error whose message is a part of a sentence, if the files with these names are other images.
 */
export function findVhdParent(
  path: string,
  { parentNames, parentUuid }: Pick<VhdHeader, 'parentNames' | 'parentUuid'>,
): string {
  const names = parentNames.flatMap((name) => [name, name.replace(/^[A-Za-z]:/, '').replaceAll('\\', '/')]);
  const found = new Set(
    names.map((name) => findParent(path, { name, format: undefined })).filter(existsSync),
  );
  if (parentUuid !== undefined) {
    for (const name of names) found.add(join(dirname(path), basename(name)));
  }
  const files = [...found].filter((file) => existsSync(file)).map((file) => realpathSync(file));
  const [first] = files;
  if (first === undefined) return resolve(dirname(path), names[0] ?? '');
  const own = parentUuid === undefined ? first : files.find((file) => isVhd(file, parentUuid));
  if (own !== undefined) return own;
  throw new Error(`it builds on ${first}, which is another image now`);
}

/** Whether a VHD has a uuid. True for unreadable files, because the error is reported when the file itself is read. */
function isVhd(file: string, uuid: string): boolean {
  try {
    return (readFixedFooter(file) ?? readVhdHeader(file)).uuid === uuid;
  } catch {
    return true;
  }
}

/**
 * @param file the result of findParent.
 * @param stated the parent's format in the child's header.
 * @throws Error whose message is a part of a sentence.
 */
export function describeParent(
  file: string,
  child: ImageFormat,
  stated: string | undefined,
): Description['parent'] {
  if (!existsSync(file)) return { file, format: undefined };
  const format = formatOfParent(file, child, stated);
  return { file, format: format === 'vhd' && readFixedFooter(file) !== undefined ? 'fixed vhd' : format };
}

/** The format of a parent, by its name or by the child's header. Its content is no evidence, because a guest may have written it. */
function formatOfParent(file: string, child: ImageFormat, stated: string | undefined): ImageFormat {
  const format = formatOfName(file) ?? stated;
  const isInDoubt = stated === undefined && format === 'raw' && statSync(file).isFile() && readContent(file);
  if (!isImageFormat(format) || isInDoubt) {
    const why = stated === undefined ? 'it does not say' : `it says ${JSON.stringify(stated)}`;
    throw new Error(
      `the format of ${file}, on which it builds, is unknown (${why}); state it by qemu-img rebase -u -F`,
    );
  }
  // Otherwise, a malicious image could copy any file of the host into a disk.
  if (format === 'raw' && (!/\.(raw|img)$/.test(file) || !statSync(file).isFile())) {
    throw new Error(`it builds on ${file}, which is not named as a raw image (.raw, .img)`);
  }
  if (child === 'qcow2' && stated !== undefined && stated !== format) {
    throw new Error(`it says that ${file}, on which it builds, is ${stated}, and the name says ${format}`);
  }
  if (formatDriver(child).parents.includes(format) || child === 'vhd') return format;
  throw new Error(`it builds on ${file}, which is ${format}`);
}
