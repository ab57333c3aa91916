/**
 * Finds images that can be merged: a frozen image without a volume and with exactly one child. If a snapshot without
 * data refers to the image, the child must be frozen, too; see volume/cbt/index.ts.
 */
import { formatDriver } from '../../formats/index.ts';
import { findImage, type Image } from './images.ts';
import type { CatalogReader } from './locked.ts';
import type { Merge } from './merges.ts';

/** The two images of a merge. */
export interface MergeImages {
  /** Receives the data of the child, and then takes its place. */
  readonly parent: Image;
  readonly child: Image;
}

/** All conditions, except the one that depends on writes to the child. */
const pairs = `
  SELECT parent.uuid AS parent, child.uuid AS child
  FROM images AS parent JOIN images AS child ON child.parent = parent.uuid
  WHERE NOT EXISTS (SELECT 1 FROM images AS other WHERE other.parent = parent.uuid AND other.uuid <> child.uuid)
    AND NOT EXISTS (SELECT 1 FROM volumes WHERE image = parent.uuid)
    AND NOT EXISTS (SELECT 1 FROM intents WHERE image IN (parent.uuid, child.uuid))
    AND child.virtual_size >= parent.virtual_size`;
const isWritten = 'EXISTS (SELECT 1 FROM volumes WHERE image = child.uuid AND read_write = 1)';
const query = `${pairs}
    AND NOT (EXISTS (SELECT 1 FROM cbt_metadata WHERE image = parent.uuid) AND ${isWritten})`;

/** Lists all possible merges, starting with the smallest child. */
export function listMergeable(database: CatalogReader): readonly Merge[] {
  return database.prepare(`${query} ORDER BY child.physical_size`).all() as unknown as Merge[];
}

/** Finds the images of a merge. Undefined if they cannot be merged any more. */
export function findMergeable(database: CatalogReader, merge: Merge): MergeImages | undefined {
  const found = database
    .prepare(`${query} AND parent.uuid = ? AND child.uuid = ?`)
    .get(merge.parent, merge.child);
  return found === undefined ? undefined : findImages(database, merge);
}

/** Finds the writable image of a volume and its parent, if they could be merged once the image is frozen. */
export function findLeafMerge(database: CatalogReader, leaf: string): MergeImages | undefined {
  const found = database.prepare(`${pairs} AND child.uuid = ? AND ${isWritten}`).get(leaf);
  return found === undefined ? undefined : findImages(database, found as unknown as Merge);
}

function findImages(database: CatalogReader, merge: Merge): MergeImages | undefined {
  const parent = findImage(database, merge.parent);
  const child = findImage(database, merge.child);
  return parent === undefined || child === undefined ? undefined : { parent, child };
}

/** Whether images of these formats can be merged below a running disk. */
export function canMergeLive({ parent, child }: MergeImages): boolean {
  const { mergeIntoParent, changesParent } = formatDriver(child.format);
  return mergeIntoParent !== undefined && (parent.format === child.format || changesParent);
}
