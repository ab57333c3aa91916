/** Reads chains of images: from an image through its parents to the root, as the headers name them. */

import { lstatSync, realpathSync } from 'node:fs';
import { basename, dirname, extname, resolve } from 'node:path';
import { PluginError } from '../../src/smapi/errors.ts';
import { tryReadStorage } from '../../src/try-read.ts';
import { isUuid } from '../../src/uuid.ts';
import { type Backing, formatDriver, type ImageFormat, isImageFormat } from '../index.ts';

/** An image of a chain. */
export interface ChainImage {
  readonly path: string;
  readonly format: ImageFormat;
}

/** A chain, from its leaf to its root. */
export interface Chain {
  readonly images: readonly ChainImage[];
  /** Bytes of the leaf's disk. */
  readonly size: bigint;
}

/**
 * Reads the chain of an image.
 *
 * Each parent must have its name in the folder of the image. Otherwise, an image from an untrusted source could open any file of the
 * host. The name may be a link, because only admins make links there. Guests cannot change headers.
 *
 * @returns images with resolved links.
 * @throws PluginError `ImageMissing`, `ImageDamaged`, `ImageUnsupported`.
 */
export function readChain(path: string, format: ImageFormat): Chain {
  const images: ChainImage[] = [];
  const seen = new Set<string>();
  let size: bigint | undefined;
  for (let next: ChainImage | undefined = { path, format }; next !== undefined;) {
    const image: ChainImage = { path: followLink(next.path), format: next.format };
    const { dev, ino } = identify(image.path);
    if (seen.size === seen.add(`${dev}:${ino}`).size) throw damaged(image.path, 'builds on itself');
    const header = formatDriver(image.format).readHeader(image.path);
    size ??= header.size;
    images.push(image);
    next = header.backing === undefined ? undefined : parentOf(image, dirname(path), header.backing);
  }
  return { images, size: size ?? 0n };
}

/** `ImageMissing`. */
export function missingImage(path: string): PluginError {
  return new PluginError('ImageMissing', `There is no image ${path}; is its SR attached on this host?`);
}

function followLink(path: string): string {
  if (lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink() !== true) return path;
  try {
    return realpathSync(path);
  } catch {
    throw missingImage(path);
  }
}

function identify(path: string): { readonly dev: bigint; readonly ino: bigint } {
  const found = lstatSync(path, { bigint: true, throwIfNoEntry: false });
  if (found === undefined) throw missingImage(path);
  return found;
}

function parentOf(
  { path, format: own }: ChainImage,
  folder: string,
  { name, format: stated }: Backing,
): ChainImage {
  const file = resolve(folder, name);
  // QEMU gives names with a colon a special meaning, such as `json:{...}`.
  if (!isSameFolder(dirname(file), folder) || /[:\0]/.test(basename(file))) {
    throw unsupported(
      path,
      `names the parent ${JSON.stringify(name.slice(0, 100))}, which is no file beside it`,
      'Put both into one folder, and name the parent without a folder (qemu-img rebase -u)',
    );
  }
  const format = stated ?? formatOfName(file);
  const { parents } = formatDriver(own);
  if (!isImageFormat(format) || !parents.includes(format)) {
    throw unsupported(
      path,
      `does not say that its parent is ${parents.join(' or ')} (${JSON.stringify(stated ?? null)})`,
      'State the right format of the parent (qemu-img rebase -u -F)',
    );
  }
  return { path: file, format };
}

/** Compares two folders. Their paths may differ because of links. */
function isSameFolder(one: string, other: string): boolean {
  if (one === other) return true;
  return tryReadStorage(() => realpathSync(one) === realpathSync(other)) ?? false;
}

/** The format by the extension of the file's name. The content is no evidence, because a guest may have written it. */
export function formatOfName(file: string): ImageFormat | undefined {
  const end = extname(file).slice(1).toLowerCase();
  return isImageFormat(end) ? end : undefined;
}

function damaged(path: string, what: string): PluginError {
  return new PluginError('ImageDamaged', `The image ${path} ${what}; restore it from a backup.`);
}

/** `ImageUnsupported`. In an SR of this plugin, such an image can only be damaged. */
function unsupported(path: string, what: string, advice: string): PluginError {
  if (/\/images\/[^/]+$/.test(path) && isUuid(basename(path, extname(path)))) return damaged(path, what);
  return new PluginError('ImageUnsupported', `The image ${path} ${what}. ${advice}.`);
}
