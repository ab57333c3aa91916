import { NumberedError } from '../../src/smapi/errors.ts';
import { findCbtMetadata } from '../catalog/cbt-metadata.ts';
import { findImage, type Image, listChain } from '../catalog/images.ts';
import type { CatalogReader } from '../catalog/locked.ts';
import { noSuchVolume } from '../catalog/missing.ts';
import { findVolume, type VolumeRow } from '../catalog/volumes.ts';
import { describeVolume } from '../images/in-use.ts';

/** One of the two contents of a comparison. */
export interface Content {
  /** The name for messages. */
  readonly name: string;
  /** Bytes of the disk. */
  readonly size: bigint;
  /** The image with the same content, except in the blocks of `changed`. */
  readonly image: Image;
  /** A packed set of blocks. */
  readonly changed: Uint8Array | undefined;
  /** Undefined if the data of the volume was destroyed. */
  readonly volume: VolumeRow | undefined;
}

/** The error for unknown changes, which require a full backup. Clients recognise it by this code of sm. */
export function changesUnknown(sentence: string): NumberedError {
  return new NumberedError(460, 'ChangesUnknown', `${sentence}; take a full backup instead.`);
}

/**
 * Finds the content of a volume whose changes are tracked.
 *
 * @throws NamedError `Volume_does_not_exist`; NumberedError `ChangesUnknown`.
 */
export function getContent(database: CatalogReader, key: string): Content {
  const volume = findVolume(database, key);
  if (volume !== undefined) {
    const name = describeVolume(volume);
    if (!volume.cbtEnabled) {
      throw changesUnknown(
        `The changes of the volume ${name} ${volume.readWrite ? 'are' : 'were'} not tracked (xe vdi-enable-cbt)${volume.readWrite ? '' : ' when it was taken'}`,
      );
    }
    return { name, size: volume.image.virtualSize, image: volume.image, changed: undefined, volume };
  }
  const metadata = findCbtMetadata(database, key);
  if (metadata === undefined) throw noSuchVolume(key);
  const name = describeVolume(metadata);
  const image = metadata.image === undefined ? undefined : findImage(database, metadata.image);
  if (image === undefined) {
    throw changesUnknown(
      `The changes since the snapshot ${name} are unknown, because its disk was destroyed or reverted`,
    );
  }
  return { name, size: metadata.virtualSize, image, changed: metadata.changed, volume: undefined };
}

/** An image on the path between two contents, with its parent. */
export interface Step {
  readonly image: Image;
  readonly parent: Image;
}

/**
 * Finds the images in which two contents may differ. These are the images of both chains above their first common
 * image. Both contents are the same in all blocks that none of these images holds. `base` is the common chain.
 *
 * @throws NumberedError `ChangesUnknown` if they have no common image; PluginError `CatalogDamaged`.
 */
export function findDifferingImages(
  database: CatalogReader,
  from: Content,
  to: Content,
): { readonly steps: readonly Step[]; readonly base: readonly Image[] } {
  const one = listChain(database, from.image);
  const other = listChain(database, to.image);
  const common = one.findIndex(({ uuid }) => other.some((image) => image.uuid === uuid));
  const fork = one[common];
  if (fork === undefined) {
    throw changesUnknown(
      `The volumes ${from.name} and ${to.name} are not of one disk, or their common image is gone`,
    );
  }
  const before = other.findIndex(({ uuid }) => uuid === fork.uuid);
  return { steps: [...steps(one, common), ...steps(other, before)], base: one.slice(common) };
}

function steps(chain: readonly Image[], count: number): readonly Step[] {
  return chain.slice(0, count).flatMap((image, index) => {
    const parent = chain[index + 1];
    return parent === undefined ? [] : [{ image, parent }];
  });
}
