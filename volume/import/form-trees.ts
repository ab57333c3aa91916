/** Plans the volumes and images that an import makes from the images of another SR. */
import { hash } from 'node:crypto';
import { basename } from 'node:path';
import { type ForeignImage, type ForeignImages, nameOfImage } from '../../formats/foreign/index.ts';
import { isUuid } from '../../src/uuid.ts';
import type { VolumeRow } from '../catalog/volumes.ts';
import { depthLimit } from '../trees/depth.ts';
import { snapshotDiskKey, snapshotTimeKey } from '../volumes/xapi-keys.ts';
import type { DiskRecord } from '../xapi/disk-records.ts';

/** The new volume for a disk or a snapshot of another SR. */
export interface NewVolume extends Pick<VolumeRow, 'key' | 'name' | 'description' | 'readWrite' | 'keys'> {
  /** The image that the volume's image is copied from. */
  readonly source: ForeignImage;
  /** All images with the volume's content, from its original image to the root. */
  readonly chain: readonly ForeignImage[];
  /** For a snapshot: the key of its disk. */
  readonly snapshotOf: string | undefined;
}

/** A tree of images. An import copies the whole tree or nothing. */
export interface ImportTree {
  /** Parents come before their children. */
  readonly images: readonly ForeignImage[];
  readonly volumes: readonly NewVolume[];
}

/** A disk that cannot be imported. */
export interface Refused {
  readonly name: string;
  /** The reason, as a part of a sentence. */
  readonly why: string;
}

/**
 * Forms the trees of images with their volumes. An image with children counts as a snapshot, unless xapi has other data.
 *
 * @param sr the uuid of the new SR.
 * @param records the disks in xapi, by their uuids.
 */
export function formImportTrees(
  sr: string,
  { images: found, unknown }: ForeignImages,
  records: ReadonlyMap<string, DiskRecord>,
): { readonly trees: readonly ImportTree[]; readonly refused: readonly Refused[] } {
  const { images, ambiguous } = hideAmbiguous(found);
  const byFile = new Map(images.map((image) => [image.file, image]));
  const refused: Refused[] = [...unknown, ...ambiguous];
  const trees = new Map<string, Set<ForeignImage>>();
  for (const image of images.filter(({ isHidden }) => !isHidden)) {
    const chain = chainOf(image, byFile);
    const root = chain.at(-1) ?? image;
    const name = records.get(image.name)?.name || image.name;
    if (root.parent !== undefined) {
      const isRing = chain.some((each) => each.file === root.parent);
      const isThere = unknown.some(({ file }) => file === root.parent);
      const state = isThere ? 'cannot be imported' : 'is missing';
      const without = `the image ${nameOfImage(root.parent)}, on which it builds, ${state}`;
      refused.push({ name, why: isRing ? 'it builds on itself' : without });
    } else if (chain.length > depthLimit) {
      refused.push({ name, why: `it is made of ${chain.length} images, and ${depthLimit} is the limit` });
    } else {
      const tree = trees.get(root.file) ?? new Set();
      trees.set(root.file, tree);
      for (const each of chain.toReversed()) tree.add(each);
    }
  }
  return { trees: Array.from(trees.values(), (tree) => formTree(sr, [...tree], records)), refused };
}

/**
 * Refuses disks with several image files, for example after an admin converted an image in place. These files can still be parents, because
 * children name the right file.
 */
function hideAmbiguous(images: readonly ForeignImage[]): {
  readonly images: readonly ForeignImage[];
  readonly ambiguous: readonly Refused[];
} {
  const disks = Map.groupBy(
    images.filter(({ isHidden }) => !isHidden),
    ({ name }) => name.toLowerCase(),
  );
  const doubles = new Set(
    [...disks.values()].filter((files) => files.length > 1 && isUuid(files[0]?.name ?? '')).flat(),
  );
  const ambiguous = Array.from(doubles, ({ name, file }) => {
    const others = [...doubles].filter((each) => each.file !== file && isSameName(each.name, name));
    const otherNames = others.map((each) => basename(each.file)).join(', ');
    const why = `the same disk is also in ${otherNames}; move away the file that its VM does not use`;
    return { name: basename(file), why };
  });
  return {
    images: images.map((image) => (doubles.has(image) ? { ...image, isHidden: true } : image)),
    ambiguous,
  };
}

function isSameName(one: string, other: string): boolean {
  return one.toLowerCase() === other.toLowerCase();
}

/**
 * Reduces a tree to some of its volumes and their images.
 *
 * @returns undefined if no volume is needed.
 */
export function reduceTree(
  { images, volumes }: ImportTree,
  isNeeded: (volume: NewVolume) => boolean,
): ImportTree | undefined {
  const needed = volumes.filter(isNeeded);
  if (needed.length === 0) return undefined;
  const sources = new Set(needed.flatMap(({ chain }) => chain));
  return { images: images.filter((image) => sources.has(image)), volumes: needed };
}

/** Lists an image and its ancestors, up to the first missing one. */
export function chainOf(
  image: ForeignImage,
  byFile: ReadonlyMap<string, ForeignImage>,
): readonly ForeignImage[] {
  const chain = new Set<ForeignImage>();
  for (let next: ForeignImage | undefined = image; next !== undefined && !chain.has(next);) {
    chain.add(next);
    next = next.parent === undefined ? undefined : byFile.get(next.parent);
  }
  return [...chain];
}

/**
 * Replaces the image of each empty snapshot by its parent. In other SRs, each snapshot has a file. Here, a snapshot is only a name for an
 * image.
 */
export function withoutEmptySnapshots(
  { images, volumes }: ImportTree,
  isEmpty: (image: ForeignImage) => boolean,
): ImportTree {
  const parents = new Set(images.map(({ parent }) => parent));
  const omitted = new Set<ForeignImage>();
  const kept = volumes.map((volume) => {
    const { source, readWrite } = volume;
    const parent = images.find(({ file }) => file === source.parent);
    if (readWrite || parents.has(source.file) || parent?.size !== source.size || !isEmpty(source))
      return volume;
    omitted.add(source);
    return { ...volume, source: parent };
  });
  return { images: images.filter((image) => !omitted.has(image)), volumes: kept };
}

function formTree(
  sr: string,
  images: readonly ForeignImage[],
  records: ReadonlyMap<string, DiskRecord>,
): ImportTree {
  const parents = new Set(images.map(({ parent }) => parent));
  const byFile = new Map(images.map((image) => [image.file, image]));
  const isDisk = (image: ForeignImage): boolean =>
    !image.isHidden && !parents.has(image.file) && records.get(image.name)?.snapshot === undefined;
  /** The first disk on an image. */
  const diskOn = (image: ForeignImage): ForeignImage | undefined =>
    isDisk(image)
      ? image
      : images.flatMap((each) => (each.parent === image.file ? (diskOn(each) ?? []) : []))[0];
  const volumes = images
    .filter(({ isHidden }) => !isHidden)
    .map((image): NewVolume => {
      const record = records.get(image.name);
      const described = {
        key: keyOf(sr, image),
        source: image,
        chain: chainOf(image, byFile),
        name: record?.name || image.name,
        description: record?.description ?? '',
      };
      const type = { 'vdi-type': record?.type ?? 'user' };
      if (isDisk(image)) return { ...described, readWrite: true, keys: type, snapshotOf: undefined };
      const disk = images.find(({ name }) => name === record?.snapshot?.of) ?? diskOn(image);
      const snapshotOf = disk === undefined ? undefined : keyOf(sr, disk);
      const keys = {
        ...type,
        is_a_snapshot: 'true',
        [snapshotDiskKey]: snapshotOf ?? '',
        ...(record?.snapshot === undefined ? {} : { [snapshotTimeKey]: record.snapshot.time }),
      };
      return { ...described, readWrite: false, keys, snapshotOf };
    });
  return { images, volumes };
}

/**
 * The key of the volume for an image. It is always the same, so that a second import finds the volume. It differs from the uuid of the old
 * disk, because xapi still has that disk in the old SR.
 */
function keyOf(sr: string, { name, file, isNamedRaw }: ForeignImage): string {
  const source = isUuid(name) ? name.toLowerCase() : file;
  // Earlier versions imported the container itself as a raw disk. Their volume must not count as this disk.
  const digits = hash('sha256', `import into ${sr} of ${isNamedRaw ? 'the disk in ' : ''}${source}`);
  // Version 8 is for custom uuids (RFC 9562).
  const parts = [
    digits.slice(0, 8),
    digits.slice(8, 12),
    `8${digits.slice(13, 16)}`,
    `8${digits.slice(17, 20)}`,
  ];
  return [...parts, digits.slice(20, 32)].join('-');
}
