/** Rows of images. */
import type { ImageFormat } from '../../formats/index.ts';
import { catalogDamaged } from './errors.ts';
import type { CatalogReader, CatalogWriter } from './locked.ts';

export interface Image {
  readonly uuid: string;
  readonly format: ImageFormat;
  /** The uuid of the image that provides all data which this image does not hold. */
  readonly parent: string | undefined;
  /** Bytes. */
  readonly virtualSize: bigint;
  /** Bytes on the storage, as last measured. */
  readonly physicalSize: bigint;
}

/** As columns of a result. */
type ImageRow = Omit<Image, 'parent'> & { readonly parent: string | null };

const columns = 'uuid, format, parent, virtual_size AS virtualSize, physical_size AS physicalSize';

function toImage(row: ImageRow): Image {
  return { ...row, parent: row.parent ?? undefined };
}

export function findImage(database: CatalogReader, uuid: string): Image | undefined {
  const statement = database.prepare(`SELECT ${columns} FROM images WHERE uuid = ?`);
  statement.setReadBigInts(true);
  const row = statement.get(uuid) as unknown as ImageRow | undefined;
  return row === undefined ? undefined : toImage(row);
}

export function listImages(database: CatalogReader): readonly Image[] {
  const statement = database.prepare(`SELECT ${columns} FROM images`);
  statement.setReadBigInts(true);
  return (statement.all() as unknown as ImageRow[]).map(toImage);
}

/**
 * Lists an image and all its ancestors, up to the root.
 *
 * @throws PluginError `CatalogDamaged` if an image is its own ancestor.
 */
export function listChain(database: CatalogReader, leaf: Image): readonly Image[] {
  const chain = new Map<string, Image>();
  for (let image: Image | undefined = leaf; image !== undefined;) {
    if (chain.has(image.uuid)) {
      throw catalogDamaged(`The image ${leaf.uuid} is its own ancestor, says the catalog`);
    }
    chain.set(image.uuid, image);
    image = image.parent === undefined ? undefined : findImage(database, image.parent);
  }
  return [...chain.values()];
}

/** Whether an image has a child or a volume. */
export function isNeeded(database: CatalogReader, uuid: string): boolean {
  const statement = database.prepare(
    'SELECT 1 FROM images WHERE parent = :uuid UNION ALL SELECT 1 FROM volumes WHERE image = :uuid LIMIT 1',
  );
  return statement.get({ uuid }) !== undefined;
}

/** Whether an image may be written. It must have a read-write volume, no read-only volume and no child. */
export function isWritable(database: CatalogReader, uuid: string): boolean {
  const statement = database.prepare(
    `SELECT 1 FROM volumes WHERE image = :uuid AND read_write = 1
      AND NOT EXISTS (SELECT 1 FROM images WHERE parent = :uuid)
      AND NOT EXISTS (SELECT 1 FROM volumes WHERE image = :uuid AND read_write = 0)`,
  );
  return statement.get({ uuid }) !== undefined;
}

/** Adds an image. The row of its parent must exist. */
export function addImage(database: CatalogWriter, image: Image): void {
  database
    .prepare('INSERT INTO images (uuid, format, parent, virtual_size, physical_size) VALUES (?, ?, ?, ?, ?)')
    .run(image.uuid, image.format, image.parent ?? null, image.virtualSize, image.physicalSize);
}

export function removeImage(database: CatalogWriter, uuid: string): void {
  database.prepare('DELETE FROM images WHERE uuid = ?').run(uuid);
}

export function setVirtualSize(database: CatalogWriter, uuid: string, bytes: bigint): void {
  database.prepare('UPDATE images SET virtual_size = ? WHERE uuid = ?').run(bytes, uuid);
}

export function setPhysicalSize(database: CatalogWriter, uuid: string, bytes: bigint): void {
  database.prepare('UPDATE images SET physical_size = ? WHERE uuid = ?').run(bytes, uuid);
}

export function listChildren(database: CatalogReader, uuid: string): readonly Image[] {
  const statement = database.prepare(`SELECT ${columns} FROM images WHERE parent = ?`);
  statement.setReadBigInts(true);
  return (statement.all(uuid) as unknown as ImageRow[]).map(toImage);
}

/** Lists an image and all its descendants. */
export function listWithDescendants(database: CatalogReader, uuid: string): readonly Image[] {
  const statement = database.prepare(
    `WITH RECURSIVE above (image) AS (
      SELECT :uuid UNION SELECT images.uuid FROM images JOIN above ON images.parent = above.image
    ) SELECT ${columns} FROM images JOIN above ON uuid = above.image`,
  );
  statement.setReadBigInts(true);
  return (statement.all({ uuid }) as unknown as ImageRow[]).map(toImage);
}

/** Counts the images of the longest chain. */
export function measureDepth(database: CatalogReader): number {
  const row = database
    .prepare(
      `WITH RECURSIVE chain (uuid, depth) AS (
        SELECT uuid, 1 FROM images WHERE parent IS NULL
        UNION ALL SELECT images.uuid, depth + 1 FROM images JOIN chain ON images.parent = chain.uuid
      ) SELECT ifnull(max(depth), 0) AS depth FROM chain`,
    )
    .get() as unknown as { readonly depth: number };
  return row.depth;
}

export function setParent(database: CatalogWriter, uuid: string, parent: string | undefined): void {
  database.prepare('UPDATE images SET parent = ? WHERE uuid = ?').run(parent ?? null, uuid);
}
