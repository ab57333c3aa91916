/**
 * Forms the trees of an SR's volumes as xapi's users know them: disks, their snapshots, and the clones of
 * snapshots.
 */
import type { ActiveDisk } from '../../datapath/running/index.ts';
import type { Image } from '../../volume/catalog/images.ts';
import type { VolumeRow } from '../../volume/catalog/volumes.ts';
import type { Contents } from '../queries/questions.ts';

/** A node of a tree, with its children. */
export interface Entry {
  /**
   * A `base` is data that several disks share and that belongs to no volume. A `cbt-metadata` snapshot has
   * lost its data, but keeps its changed blocks.
   */
  readonly kind: 'disk' | 'shared-disk' | 'snapshot' | 'cbt-metadata' | 'base';
  /** The uuid of the volume, which is also the VDI's. For a base, the uuid of its image. */
  readonly uuid: string;
  readonly name: string;
  /** The time of a snapshot in ISO 8601; undefined if xapi has not stored it. */
  readonly takenAt: string | undefined;
  /** The disk's size in bytes. */
  readonly size: bigint;
  /** Bytes on the storage for this entry alone. Data that two snapshots share belongs to the first one. */
  readonly ownSpace: bigint;
  /** The state of its disk on this host; undefined if the disk does not run here. */
  readonly here: ActiveDisk['state'] | undefined;
  /** The older images that garbage collection will merge into this one, and their bytes. */
  readonly toMerge: { readonly images: number; readonly space: bigint };
  readonly children: readonly Entry[];
}

/** The keys under which xapi stores a snapshot's disk and time. */
const snapshotOf = 'snapshot_of';
const snapshotTime = 'snapshot_time';

type Node = Omit<Entry, 'children'> & { readonly above: string | undefined };

/** Forms the trees of an SR, sorted by name. */
export function formTrees(
  { volumes, metadata, images, merges }: Contents,
  disks: readonly ActiveDisk[],
): readonly Entry[] {
  const graph = new ImageGraph(images, volumes);
  const states = new Map(disks.map(({ path, state }) => [uuidOf(path), state]));
  const merged = new Set(merges.map(({ parent }) => parent));
  const toMerge = graph.sumHidden((uuid) => merged.has(uuid));
  const kept = graph.sumHidden((uuid) => !merged.has(uuid));
  const none = { images: 0, space: 0n };
  const spaceOf = (uuid: string): bigint =>
    (graph.find(uuid)?.physicalSize ?? 0n) + (kept.get(uuid)?.space ?? 0n);
  const nodes: readonly Node[] = [
    ...volumes.map((volume): Node => {
      const { key, name, image, keys, readWrite, sharable } = volume;
      const isFirst = graph.volumesOf(image.uuid)[0] === volume;
      return {
        kind: readWrite ? (sharable ? 'shared-disk' : 'disk') : 'snapshot',
        uuid: key,
        name,
        size: image.virtualSize,
        ownSpace: isFirst ? spaceOf(image.uuid) : 0n,
        here: states.get(image.uuid),
        toMerge: (isFirst ? toMerge.get(image.uuid) : undefined) ?? none,
        takenAt: toTime(keys[snapshotTime]),
        above: readWrite ? graph.originOf(volume) : graph.diskOf(volume),
      };
    }),
    ...metadata.map(
      ({ key, name, keys, virtualSize, physicalSize }): Node => ({
        kind: 'cbt-metadata',
        uuid: key,
        name,
        size: virtualSize,
        ownSpace: physicalSize,
        here: undefined,
        toMerge: none,
        takenAt: toTime(keys[snapshotTime]),
        above: keys[snapshotOf],
      }),
    ),
    ...graph.listBases().map(
      (image): Node => ({
        kind: 'base',
        uuid: image.uuid,
        name: '',
        size: image.virtualSize,
        ownSpace: spaceOf(image.uuid),
        here: undefined,
        toMerge: toMerge.get(image.uuid) ?? none,
        takenAt: undefined,
        above: undefined,
      }),
    ),
  ];
  return connect(nodes);
}

/** The format of xapi is `20261201T10:00:00Z`. */
function toTime(noted: string | undefined): string | undefined {
  const [, year, month, day, time] = /^(\d{4})-?(\d\d)-?(\d\d)T(\d\d:\d\d:\d\d)/.exec(noted ?? '') ?? [];
  return year === undefined ? undefined : `${year}-${month}-${day}T${time}Z`;
}

/** The file of an image is named after its uuid. */
function uuidOf(path: string): string {
  return path.slice(path.lastIndexOf('/') + 1).split('.')[0] ?? '';
}

/** Connects entries to their parents, sorted by name and time. An entry in a circle becomes a root. */
function connect(nodes: readonly Node[]): readonly Entry[] {
  const known = new Set(nodes.map(({ uuid }) => uuid));
  const sorted = nodes.toSorted(inOrder);
  const below = Map.groupBy(sorted, ({ above }) =>
    above !== undefined && known.has(above) ? above : undefined,
  );
  const placed = new Set<string>();
  const place = ({ above: _, ...entry }: Node): Entry => {
    placed.add(entry.uuid);
    const children = (below.get(entry.uuid) ?? []).filter(({ uuid }) => !placed.has(uuid));
    return { ...entry, children: children.map(place) };
  };
  const trees = (below.get(undefined) ?? []).map(place);
  for (const node of sorted) if (!placed.has(node.uuid)) trees.push(place(node));
  return trees;
}

/** Numeric comparison puts `disk 2` before `disk 10`. */
const { compare } = new Intl.Collator('en', { numeric: true });

/** Compares entries by name, and then by time. */
export function inOrder(a: Omit<Entry, 'children'>, b: Omit<Entry, 'children'>): number {
  return compare(a.name, b.name) || compare(a.takenAt ?? '', b.takenAt ?? '') || compare(a.uuid, b.uuid);
}

/** Images with their children and volumes. */
class ImageGraph {
  readonly #images: ReadonlyMap<string, Image>;
  readonly #children: ReadonlyMap<string | undefined, readonly Image[]>;
  readonly #volumes: ReadonlyMap<string, readonly VolumeRow[]>;

  constructor(images: readonly Image[], volumes: readonly VolumeRow[]) {
    this.#images = new Map(images.map((image) => [image.uuid, image]));
    this.#children = Map.groupBy(images, ({ parent }) => parent);
    this.#volumes = Map.groupBy(volumes, ({ image }) => image.uuid);
  }

  find(uuid: string): Image | undefined {
    return this.#images.get(uuid);
  }

  volumesOf(image: string): readonly VolumeRow[] {
    return this.#volumes.get(image) ?? [];
  }

  /** Images that belong to no volume and have several children. */
  listBases(): readonly Image[] {
    return [...this.#images.values()].filter((image) => this.#isBase(image));
  }

  #isBase({ uuid }: Image): boolean {
    return this.volumesOf(uuid).length === 0 && (this.#children.get(uuid) ?? []).length > 1;
  }

  /** The ancestors of an image, the nearest first. Stops at a circle, which only a damaged catalog has. */
  #ancestorsOf(image: string): readonly Image[] {
    const found = new Set<Image>();
    for (let next = this.#images.get(image); next?.parent !== undefined;) {
      next = this.#images.get(next.parent);
      if (next === undefined || found.has(next)) break;
      found.add(next);
    }
    return [...found];
  }

  /** The snapshot from which a disk was cloned, or the base that it shares with other disks. */
  originOf(disk: VolumeRow): string | undefined {
    for (const image of this.#ancestorsOf(disk.image.uuid)) {
      if (this.#isBase(image)) return image.uuid;
      const other = this.volumesOf(image.uuid).find((volume) => this.diskOf(volume) !== disk.key);
      if (other !== undefined) return other.key;
    }
    return undefined;
  }

  /** The disk of a snapshot: the one that xapi has stored, or else the only disk that is based on it. */
  diskOf({ keys, image }: VolumeRow): string | undefined {
    return keys[snapshotOf] || this.#onlyDiskOn(image.uuid);
  }

  readonly #onlyDisks = new Map<string, string | undefined>();

  #onlyDiskOn(image: string): string | undefined {
    if (!this.#onlyDisks.has(image)) {
      const seen = new Set([image]);
      const disks: VolumeRow[] = [];
      for (const uuid of seen) {
        disks.push(...this.volumesOf(uuid).filter(({ readWrite }) => readWrite));
        if (disks.length > 1) break;
        for (const child of this.#children.get(uuid) ?? []) seen.add(child.uuid);
      }
      this.#onlyDisks.set(image, disks.length === 1 ? disks[0]?.key : undefined);
    }
    return this.#onlyDisks.get(image);
  }

  /**
   * Counts hidden images and their bytes. A hidden image has no volume and is not a base. It counts for the
   * nearest descendant that is not hidden.
   *
   * @param counts selects the images to count.
   */
  sumHidden(
    counts: (uuid: string) => boolean,
  ): ReadonlyMap<string, { readonly images: number; readonly space: bigint }> {
    const sums = new Map<string, { readonly images: number; readonly space: bigint }>();
    for (const hidden of this.#images.values()) {
      if (!this.#isHidden(hidden) || !counts(hidden.uuid)) continue;
      let image: Image | undefined = hidden;
      for (let steps = 0; image !== undefined && this.#isHidden(image); steps += 1) {
        image = steps > this.#images.size ? undefined : this.#children.get(image.uuid)?.[0];
      }
      if (image === undefined) continue;
      const { images, space } = sums.get(image.uuid) ?? { images: 0, space: 0n };
      sums.set(image.uuid, { images: images + 1, space: space + hidden.physicalSize });
    }
    return sums;
  }

  #isHidden(image: Image): boolean {
    return this.volumesOf(image.uuid).length === 0 && !this.#isBase(image);
  }
}
