/** Rows of volumes and of their keys, which Volume.set stores. */
import type { ImageFormat } from '../../formats/index.ts';
import type { Image } from './images.ts';
import type { CatalogReader, CatalogWriter } from './locked.ts';

/** A volume with its image, without the keys that Volume.set stored. */
export interface BareVolume {
  readonly key: string;
  readonly name: string;
  readonly description: string;
  readonly readWrite: boolean;
  readonly sharable: boolean;
  /** Whether changes are tracked. For a snapshot, whether they were when it was taken. */
  readonly cbtEnabled: boolean;
  readonly image: Image;
}

/** A volume with its image. */
export interface VolumeRow extends BareVolume {
  readonly keys: Readonly<Record<string, string>>;
}

const columns =
  'key, name, description, read_write, sharable, cbt_enabled, format, parent, virtual_size, physical_size, images.uuid AS image';
const keysColumn = '(SELECT json_group_object(keys.name, value) FROM keys WHERE volume = key) AS keys';
const tables = 'volumes JOIN images ON images.uuid = volumes.image';

/**
 * Up to this size of the catalog, in bytes, the keys of a volume are read as one JSON text. JSON can need six
 * characters for a byte, and V8 has no strings of 512 MiB. For a row with a longer text, node:sqlite returns nothing,
 * without an error.
 */
const largeCatalog = 2 ** 26;

interface Found {
  readonly key: string;
  readonly name: string;
  readonly description: string;
  readonly read_write: bigint;
  readonly sharable: bigint;
  readonly cbt_enabled: bigint;
  readonly image: string;
  readonly format: ImageFormat;
  readonly parent: string | null;
  readonly virtual_size: bigint;
  readonly physical_size: bigint;
}

function toBareVolume(found: Found): BareVolume {
  return {
    key: found.key,
    name: found.name,
    description: found.description,
    readWrite: found.read_write !== 0n,
    sharable: found.sharable !== 0n,
    cbtEnabled: found.cbt_enabled !== 0n,
    image: {
      uuid: found.image,
      format: found.format,
      parent: found.parent ?? undefined,
      virtualSize: found.virtual_size,
      physicalSize: found.physical_size,
    },
  };
}

/** Reads the volumes for which a condition is true. */
function select(
  database: CatalogReader,
  condition: string,
  ...values: readonly string[]
): readonly VolumeRow[] {
  const isLarge = sizeOf(database) > largeCatalog;
  const statement = database.prepare(
    `SELECT ${columns}${isLarge ? '' : `, ${keysColumn}`} FROM ${tables} WHERE ${condition}`,
  );
  statement.setReadBigInts(true);
  const found = statement.all(...values) as unknown as (Found & { readonly keys?: string })[];
  const keysOf = database.prepare('SELECT name, value FROM keys WHERE volume = ?');
  const readKeys = (volume: string): Readonly<Record<string, string>> =>
    Object.fromEntries(keysOf.all(volume).map(({ name, value }) => [String(name), String(value)]));
  return found.map((row) => ({
    ...toBareVolume(row),
    keys: row.keys === undefined ? readKeys(row.key) : (JSON.parse(row.keys) as Record<string, string>),
  }));
}

function sizeOf(database: CatalogReader): number {
  const found = database
    .prepare('SELECT page_count * page_size AS bytes FROM pragma_page_count, pragma_page_size')
    .get();
  return Number(found?.bytes);
}

export function findVolume(database: CatalogReader, key: string): VolumeRow | undefined {
  return select(database, 'key = ?', key)[0];
}

export function hasVolumeOn(database: CatalogReader, image: string): boolean {
  return database.prepare('SELECT 1 FROM volumes WHERE image = ? LIMIT 1').get(image) !== undefined;
}

/** Finds the volume that can write to an image. */
export function findWriter(database: CatalogReader, image: string): VolumeRow | undefined {
  return select(database, 'images.uuid = ? AND read_write = 1', image)[0];
}

/** Lists the keys of writable volumes that have a value under a name. The default value is the key of the volume. */
export function listWritersWith(database: CatalogReader, name: string, value: string): readonly string[] {
  return database
    .prepare(
      `SELECT key FROM volumes LEFT JOIN keys ON keys.volume = key AND keys.name = ? AND value <> ''
        WHERE read_write = 1 AND ifnull(value, key) = ?`,
    )
    .all(name, value)
    .map(({ key }) => String(key));
}

/** Lists the keys of volumes that store a value under a name. */
export function listVolumesWith(database: CatalogReader, name: string, value: string): readonly string[] {
  return database
    .prepare('SELECT volume FROM keys WHERE name = ? AND value = ?')
    .all(name, value)
    .map(({ volume }) => String(volume));
}

export function listVolumes(database: CatalogReader): readonly VolumeRow[] {
  return select(database, 'true');
}

/** Lists all volumes without their keys, which can be long. */
export function listBareVolumes(database: CatalogReader): readonly BareVolume[] {
  const statement = database.prepare(`SELECT ${columns} FROM ${tables}`);
  statement.setReadBigInts(true);
  return (statement.all() as unknown as Found[]).map(toBareVolume);
}

/** Lists the keys of all volumes with the uuids of their images. */
export function listImagesOfVolumes(
  database: CatalogReader,
): readonly { readonly key: string; readonly image: string }[] {
  return database.prepare('SELECT key, image FROM volumes').all() as unknown as {
    readonly key: string;
    readonly image: string;
  }[];
}

/** Adds a volume and its keys. The row of its image must exist. */
export function addVolume(database: CatalogWriter, row: VolumeRow): void {
  database
    .prepare(
      `INSERT INTO volumes (key, image, name, description, read_write, sharable, cbt_enabled)
        VALUES (?, ?, ?, ?, ?, ?, ?)`,
    )
    .run(
      row.key,
      row.image.uuid,
      row.name,
      row.description,
      Number(row.readWrite),
      Number(row.sharable),
      Number(row.cbtEnabled),
    );
  for (const [name, value] of Object.entries(row.keys)) setKey(database, row.key, name, value);
}

/** Makes a volume use another image. */
export function setVolumeImage(database: CatalogWriter, key: string, image: string): void {
  database.prepare('UPDATE volumes SET image = ? WHERE key = ?').run(image, key);
}

/** Moves all volumes of an image to another image. */
export function moveVolumes(database: CatalogWriter, from: string, to: string): void {
  database.prepare('UPDATE volumes SET image = ? WHERE image = ?').run(to, from);
}

export function setCbtEnabled(database: CatalogWriter, key: string, enabled: boolean): void {
  database.prepare('UPDATE volumes SET cbt_enabled = ? WHERE key = ?').run(Number(enabled), key);
}

/** Removes a volume and its keys, but not its image. */
export function removeVolume(database: CatalogWriter, key: string): void {
  database.prepare('DELETE FROM volumes WHERE key = ?').run(key);
}

/** Changes the name of a volume. Returns false if the volume does not exist. */
export function setVolumeName(database: CatalogWriter, key: string, name: string): boolean {
  return database.prepare('UPDATE volumes SET name = ? WHERE key = ?').run(name, key).changes === 1;
}

/** Changes the description of a volume. Returns false if the volume does not exist. */
export function setVolumeDescription(database: CatalogWriter, key: string, description: string): boolean {
  return (
    database.prepare('UPDATE volumes SET description = ? WHERE key = ?').run(description, key).changes === 1
  );
}

export function hasVolume(database: CatalogReader, key: string): boolean {
  return database.prepare('SELECT 1 FROM volumes WHERE key = ?').get(key) !== undefined;
}

/** Whether another volume uses the same image, or the image has a child. */
export function sharesImage(database: CatalogReader, { key, image }: VolumeRow): boolean {
  const statement = database.prepare(
    `SELECT 1 FROM images WHERE parent = :image
      UNION ALL SELECT 1 FROM volumes WHERE image = :image AND key <> :key LIMIT 1`,
  );
  return statement.get({ image: image.uuid, key }) !== undefined;
}

/** Stores a value under a name for an existing volume. */
export function setKey(database: CatalogWriter, volume: string, name: string, value: string): void {
  database
    .prepare('INSERT INTO keys VALUES (?, ?, ?) ON CONFLICT DO UPDATE SET value = excluded.value')
    .run(volume, name, value);
}

/** Counts the bytes of a volume's keys and values: those of one key, and those of all others. */
export function measureKeys(
  database: CatalogReader,
  volume: string,
  name: string,
): { readonly others: number; readonly own: number } {
  const found = database
    .prepare(
      `SELECT total(iif(name = :name, 0, bytes)) AS others, total(iif(name = :name, bytes, 0)) AS own
        FROM (SELECT name, octet_length(name) + octet_length(value) AS bytes FROM keys WHERE volume = :volume)`,
    )
    .get({ volume, name });
  return { others: Number(found?.others), own: Number(found?.own) };
}

export function unsetKey(database: CatalogWriter, volume: string, name: string): void {
  database.prepare('DELETE FROM keys WHERE volume = ? AND name = ?').run(volume, name);
}
