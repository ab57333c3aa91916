/** The space that running copies and merges of all hosts still need. Each notes that on the file that it writes. */

import { listMerges } from '../../formats/locks/index.ts';
import { sumOf } from '../../formats/tools/data-size.ts';
import { posix } from '../../src/posix/index.ts';
import { tryReadStorage } from '../../src/try-read.ts';
import { findImage } from '../catalog/images.ts';
import { type Intent, listIntents } from '../catalog/intents.ts';
import type { CatalogReader } from '../catalog/locked.ts';
import { listMergeParents } from '../catalog/merges.ts';
import { allocatedSize } from '../images/allocation.ts';
import { withFile } from '../images/attributes.ts';
import { srImage } from '../images/lock.ts';
import { imageFile } from '../layout/sr-folder.ts';

/** The bytes that the file will take. */
const attribute = 'user.gfs2-sr.reserved';

/** Reserves space for an image: `bytes` in all, including those that it has. Pass 0 once the image is complete. */
export function reserveSpace(folder: string, image: Intent, bytes: number): void {
  withImage(folder, image, (fd) => posix().setXattr(fd, attribute, String(Math.ceil(bytes))));
}

/** @param own the uuid of an image whose reservation does not count. */
export function countReserved(database: CatalogReader, folder: string, own?: string): number {
  const begun = listMergeParents(database).flatMap((uuid) => findImage(database, uuid) ?? []);
  // The row of a merge outlives its process.
  const running = begun[0] === undefined ? [] : listMerges(srImage(folder, begun[0]));
  const written = [...listIntents(database), ...begun.filter(({ uuid }) => running.includes(uuid))];
  return sumOf(written.filter(({ uuid }) => uuid !== own).map((image) => readReserved(folder, image)));
}

function readReserved(folder: string, image: Intent): number {
  const text = withImage(folder, image, (fd) => posix().getXattr(fd, attribute));
  const bytes = typeof text === 'string' ? Number(text) : 0;
  return bytes > 0 ? Math.max(0, bytes - Number(allocatedSize(imageFile(folder, image)) ?? 0n)) : 0;
}

/** The file of an intent may be missing. */
function withImage<T>(folder: string, image: Intent, use: (fd: number) => T): T | undefined {
  return tryReadStorage(() => withFile(imageFile(folder, image), use));
}
