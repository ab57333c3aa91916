import { formatDriver } from '../../formats/index.ts';
import type { Image } from '../catalog/images.ts';
import { imageName } from '../layout/sr-folder.ts';
import { type Diagnosis, type GoodFile, isGood } from './diagnosis.ts';
import type { ImageFile } from './files.ts';
import { parentOf } from './unknown-images.ts';

/** Compares the formats and parents in rows and headers, and finds images that are their own ancestors. */
export function compareParents(diagnosis: Diagnosis): void {
  for (const image of [...diagnosis.images.values()]) {
    if (diagnosis.isPending(image.uuid) || diagnosis.adopted.has(image.uuid)) continue;
    const row = withFormat(diagnosis, image);
    const file = diagnosis.fileOf(row);
    if (isGood(file)) compareParent(diagnosis, row, file);
    else if (file?.seen !== undefined) findDamage(diagnosis, file);
  }
  for (const { uuid } of diagnosis.images.values()) {
    if (!isOwnAncestor(diagnosis, uuid)) continue;
    diagnosis.find({
      what: `The image ${uuid} is its own ancestor`,
      advice: 'it cannot be read; restore its header from a backup',
    });
  }
}

/** Corrects the format in the row of an image. The name of the file shows the right format. */
function withFormat(diagnosis: Diagnosis, image: Image): Image {
  const file = diagnosis.fileOfUuid(image.uuid);
  if (file === undefined || file.format === image.format) return image;
  const row = { ...image, format: file.format };
  diagnosis.images.set(image.uuid, row);
  diagnosis.find({
    what: `The image ${image.uuid} is ${image.format} in the catalog, and its file is ${file.name}`,
    repair: `puts ${file.format} into the catalog`,
  });
  return row;
}

function compareParent(diagnosis: Diagnosis, row: Image, file: GoodFile): void {
  const named = parentOf(diagnosis, file);
  const parent = row.parent === undefined ? undefined : diagnosis.images.get(row.parent);
  const parentFile = parent && diagnosis.fileOf(parent);
  const { backing } = file.seen.header;
  const agree =
    backing === undefined
      ? row.parent === undefined
      : parent !== undefined && backing.name === imageName(parent) && backing.format === parent.format;
  if (agree && !(diagnosis.isRestored && isOwnAncestor(diagnosis, row.uuid))) return;
  const says =
    backing === undefined ? 'no parent' : `the parent ${JSON.stringify(backing.name.slice(0, 100))}`;
  const what = `The image ${file.name} names ${says}, and the catalog ${row.parent === undefined ? 'none' : `${row.parent}`}`;
  // Never separate an image from an existing parent that its header names. The blocks of the parent would read as
  // other data or as zeros.
  const isBuiltOnOne = named !== undefined && named !== 'unknown';
  // Otherwise, an intact catalog takes precedence, because headers have no checksum. Headers take precedence over a
  // restored catalog, because it may be older.
  const usable =
    !isBuiltOnOne &&
    (row.parent === undefined ||
      (parentFile !== undefined && formatDriver(row.format).setBacking !== undefined));
  if (!diagnosis.isRestored && usable && !isOwnAncestor(diagnosis, row.uuid)) {
    diagnosis.toAdapt.push(row);
    diagnosis.find({ what, repair: `names ${parentFile?.name ?? 'none'} in the image` });
  } else if (named !== 'unknown') {
    diagnosis.images.set(row.uuid, { ...row, parent: named });
    diagnosis.find({ what, repair: 'updates the catalog from the image' });
  } else {
    diagnosis.find({ what, advice: 'put the parent back into the folder of images' });
  }
}

function findDamage(diagnosis: Diagnosis, { name, seen }: ImageFile): void {
  if (seen === undefined || !('damage' in seen.header)) return;
  diagnosis.find({
    what: `The image ${name} cannot be used (${seen.header.damage.replace(/(;|\.( |$)).*$/s, '')})`,
    advice: 'restore it from a backup, or try qemu-img check -r all on a copy',
  });
}

/** Whether an image is its own ancestor in the rows. */
export function isOwnAncestor({ images }: Diagnosis, uuid: string): boolean {
  const seen = new Set<string>();
  for (let next = images.get(uuid)?.parent; next !== undefined && !seen.has(next);) {
    if (next === uuid) return true;
    seen.add(next);
    next = images.get(next)?.parent;
  }
  return false;
}
