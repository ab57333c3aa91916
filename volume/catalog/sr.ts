/** The row of the SR itself. */
import type { ImageFormat } from '../../formats/index.ts';
import type { CatalogReader, CatalogWriter } from './locked.ts';

/** The location of an SR. */
export interface SrPlace {
  /** Absolute path of the SR's folder. */
  readonly path: string;
  /** The expected uuid. */
  readonly uuid: string;
}

/** The identity of an SR, as its catalog stores it. */
export interface SrIdentity {
  readonly uuid: string;
  readonly name: string;
  readonly description: string;
}

/** An SR to create. */
export interface NewSr extends SrIdentity {
  /** The format of the images of new volumes. */
  readonly imageFormat: ImageFormat;
  /** Whether these images are preallocated. */
  readonly isFast?: boolean;
}

/** The row of the SR in its catalog. */
export interface SrRow {
  readonly identity: SrIdentity;
  /** Whether SR.destroy has started, and can only be completed. */
  readonly destroying: boolean;
  /** The format of new volumes. */
  readonly imageFormat: ImageFormat;
}

export function readSr(database: CatalogReader): SrRow {
  const { uuid, name, description, destroying, imageFormat } = database
    .prepare('SELECT uuid, name, description, destroying, image_format AS imageFormat FROM sr')
    .get() as unknown as SrIdentity & { readonly destroying: number; readonly imageFormat: ImageFormat };
  return { identity: { uuid, name, description }, destroying: destroying !== 0, imageFormat };
}

/** Changes the SR's name and description. */
export function describeSrRow(
  database: CatalogWriter,
  { name, description }: Pick<SrIdentity, 'name' | 'description'>,
): void {
  database.prepare('UPDATE sr SET name = ?, description = ?').run(name, description);
}

/** Records that SR.destroy has started, and can only be completed. */
export function markDestroying(database: CatalogWriter): void {
  database.exec('UPDATE sr SET destroying = 1');
}
