/** Questions about an SR's storage. An answer may take long, or never arrive. */
import { type AttachedSr, imagesAreLocal } from '../../volume/attached/attached.ts';
import { type CbtMetadataRow, listCbtMetadata } from '../../volume/catalog/cbt-metadata.ts';
import { toStorageError } from '../../volume/catalog/errors.ts';
import { type Image, listImages } from '../../volume/catalog/images.ts';
import { listMergeable } from '../../volume/catalog/mergeable.ts';
import type { Merge } from '../../volume/catalog/merges.ts';
import { listVolumes, type VolumeRow } from '../../volume/catalog/volumes.ts';
import { type Garbage, measureGarbage } from '../../volume/gc/status.ts';
import { allocatedSize } from '../../volume/images/allocation.ts';
import { imageFile } from '../../volume/layout/sr-folder.ts';
import { loadProvider, type StorageHealth } from '../../volume/providers/index.ts';
import { readCatalog } from '../../volume/store/catalog.ts';
import { describeOutdated } from '../../volume/store/refuse-outdated.ts';

/** The rows of a catalog that describe volumes. */
export interface Contents {
  readonly volumes: readonly VolumeRow[];
  /** Snapshots without data. */
  readonly metadata: readonly CbtMetadataRow[];
  readonly images: readonly Image[];
  /** The merges that garbage collection can make. */
  readonly merges: readonly Merge[];
  /** Why no disk can start before the SR is upgraded; undefined if the SR has the latest format. */
  readonly outdated: string | undefined;
}

/**
 * Milliseconds to wait for a catalog's lock. It is below the limit of index.ts, so that the answer names the
 * lock's owner and not the storage.
 */
const timeout = 3_000;

export const questions = {
  /** The state of the storage, with its free space. */
  async storage(sr: AttachedSr): Promise<StorageHealth> {
    const { space, health } = await loadProvider(sr.provider);
    const storage = await health?.(sr);
    if (storage?.usable === false) return storage;
    try {
      return { health: storage?.health ?? ['Healthy', ''], usable: true, space: space(sr) };
    } catch (error) {
      throw toStorageError(error, 'its size', sr.path, sr.uuid);
    }
  },

  /** The garbage of the SR. */
  async garbage(sr: AttachedSr): Promise<Garbage> {
    return await measureGarbage(sr, timeout);
  },

  /**
   * The SR's volumes. The sizes of images come from the catalog, because a stat(2) of an image would stall
   * the host that writes it.
   */
  async contents(sr: AttachedSr): Promise<Contents> {
    const contents = await readCatalog(
      sr,
      ({ database, format }) => ({
        volumes: listVolumes(database),
        metadata: listCbtMetadata(database),
        images: listImages(database),
        merges: listMergeable(database),
        outdated: describeOutdated(sr, format),
      }),
      { timeout },
    );
    if (!imagesAreLocal(sr)) return contents;
    const images = contents.images.map((image) => ({
      ...image,
      physicalSize: allocatedSize(imageFile(sr.path, image)) ?? image.physicalSize,
    }));
    return { ...contents, images };
  },
} as const;

/** The name of a question. */
export type Question = keyof typeof questions;

/** The answer to a question. */
export type Found<Q extends Question> = Awaited<ReturnType<(typeof questions)[Q]>>;
