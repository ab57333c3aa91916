/** Keeps the files that a header names inside the folder of the import. Otherwise, an image could copy any file of the host into a disk. */
import { existsSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';

/** The path that an image means by a name, which may come from Windows. Undefined for a drive or a protocol, such as `C:\` or `vsan://`. */
export function pathOfName(image: string, name: string): string | undefined {
  const path = resolve(dirname(image), name.replaceAll('\\', '/'));
  // A colon is also valid in the name of a file.
  return /^[A-Za-z][\w+.-]*:/.test(name) && !existsSync(path) ? undefined : path;
}

/** Headers name parents by their paths on the old host, so a parent is also searched beside the image. */
export function placesOfParent(image: string, name: string): readonly string[] {
  const places = [pathOfName(image, name), join(dirname(image), basename(name.replaceAll('\\', '/')))];
  return places.flatMap((place) => (place === undefined || place === image ? [] : [place]));
}

/** A file with resolved links, or the reason why it must not be read, as the end of a sentence. */
export type Inside = { readonly file: string } | { readonly fault: string };

/** @param folder with resolved links. */
export function findInside(folder: string, path: string | undefined): Inside {
  const outside = { fault: `is outside of ${folder}` };
  if (path === undefined) return outside;
  const isThere = existsSync(path);
  const file = isThere ? realpathSync(path) : path;
  if (!file.startsWith(join(folder, '/'))) return outside;
  if (!isThere) return { fault: 'is missing' };
  return statSync(file).isFile() ? { file } : { fault: 'is no regular file' };
}
