/**
 * The block nodes by which QEMU opens a chain of images. The nodes name each other explicitly, so QEMU does
 * not search for parents.
 */
import type { ChainImage } from '../../formats/chain/index.ts';

/** The name of the export that guests see, and of the node of the disk's first image. */
export const diskNode = 'disk';

/**
 * The node that is served. It forwards all requests to the disk's own image, which can then be replaced while
 * a job reads the disk. Processes of earlier versions serve the image itself.
 */
export const frontNode = 'front';

/** The throttle group of the front node. It has no limit, unless the disk is paused. */
export const frontObject = { 'qom-type': 'throttle-group', id: 'unlimited' } as const;

/**
 * Bytes that QEMU allocates ahead of the writes to an image's file. Otherwise gfs2 waits for its journal at
 * each direct write behind the end of the file. QEMU returns the unused part when writes stop. After a killed
 * process, the next activation does that. Scattered first writes are no faster with 4 or 64 MiB.
 */
export const growth = 16 << 20;

/** How images are read and written. */
export interface InputOutput {
  /** Whether I/O bypasses the page cache. */
  readonly direct: boolean;
  readonly aio: 'native' | 'threads';
  /**
   * Turns off QEMU's own locks on the images. An NFS server knows only one kind of lock, so it would refuse
   * QEMU's locks because of ours.
   */
  readonly locking?: 'off';
  /** Absent for processes of earlier versions, which keep QEMU's defaults. */
  readonly cache?: TableCache;
}

/** The memory for the tables of all images of a disk. */
export interface TableCache {
  readonly bytes: number;
  /** Whether the last image of the chain has no tables. That cannot change while the disk runs. */
  readonly hasRawRoot: boolean;
}

/** The place of an image in its chain. */
export interface Place {
  /** The node of its parent; null if it has no parent, or gets one later. */
  readonly backing: string | null;
  /** The number of images of the whole chain. */
  readonly depth: number;
}

/** Bytes of a table that QEMU reads and writes at once. By default it writes a whole cluster for each flushed first write. */
const tablePart = 4096;

function cacheOptions({ cache }: InputOutput, { depth }: Place): BlockNode {
  if (cache === undefined) return {};
  return {
    'l2-cache-entry-size': tablePart,
    'l2-cache-size': Math.floor(cache.bytes / depth / tablePart) * tablePart,
  };
}

/** Options of a node, as blockdev-add and blockdev-reopen take them (qapi/block-core.json of QEMU). */
export type BlockNode = Readonly<Record<string, unknown>>;

/**
 * The nodes of a chain. Each image has a node for its file and a node for its format. Every node follows the
 * nodes that it refers to. The node of the disk's own image is `disk`, and that of its n-th ancestor is
 * `parent-n`.
 *
 * Discards reach the images, and zeros that a guest writes take no space.
 */
export function blockNodes(
  images: readonly ChainImage[],
  readOnly: boolean,
  io: InputOutput,
): readonly BlockNode[] {
  return images
    .map((image, index) => {
      const name = index === 0 ? diskNode : parentNodeName(index);
      const place = {
        backing: index + 1 < images.length ? parentNodeName(index + 1) : null,
        depth: images.length,
      };
      if (index === 0 && !readOnly) return leafNodes(name, image.path, io, place);
      return frozenNodes(name, image, io, place);
    })
    .toReversed()
    .flat();
}

/** The nodes of an image that is only read. */
export function frozenNodes(
  name: string,
  { path, format }: ChainImage,
  io: InputOutput,
  place: Place,
): readonly BlockNode[] {
  return [...fileNodes(name, path, io, true), frozenNode(name, format, io, place)];
}

/** The format node of an image that is only read. */
export function frozenNode(
  name: string,
  format: ChainImage['format'],
  io: InputOutput,
  place: Place,
): BlockNode {
  const node = {
    driver: format,
    'node-name': name,
    cache: { direct: io.direct },
    discard: 'unmap',
    'read-only': true,
  };
  return {
    ...node,
    file: fileNodeName(name),
    ...(format === 'raw' ? {} : { backing: place.backing, ...cacheOptions(io, place) }),
  };
}

export function parentNodeName(number: number): string {
  return `parent-${number}`;
}

/** Whether {@link blockNodes} gives this name to the image of an ancestor. */
export function isParentNode(name: string): boolean {
  return /^parent-[0-9]+$/.test(name);
}

/** The options of the front of a disk. */
export function frontOptions(readOnly: boolean, ignoresTrims: boolean, image = diskNode): BlockNode {
  return {
    driver: 'throttle',
    'throttle-group': frontObject.id,
    'node-name': frontNode,
    file: image,
    discard: ignoresTrims ? 'ignore' : 'unmap',
    'read-only': readOnly,
  };
}

/** The nodes of a writable qcow2 image. */
export function leafNodes(name: string, path: string, io: InputOutput, place: Place): readonly BlockNode[] {
  return [...fileNodes(name, path, io, false), leafNode(name, io, place)];
}

/**
 * The format node of a writable qcow2 image. QEMU needs all these options again whenever one of them changes.
 */
export function leafNode(name: string, io: InputOutput, place: Place): BlockNode {
  return {
    driver: 'qcow2',
    'node-name': name,
    cache: { direct: io.direct },
    discard: 'unmap',
    'detect-zeroes': 'unmap',
    'read-only': false,
    file: fileNodeName(name),
    backing: place.backing,
    ...cacheOptions(io, place),
  };
}

/** The name of the node through which an image accesses its file. */
export function fileNodeName(name: string): string {
  return `${name}-file`;
}

/** The name of the file's own node below the preallocation filter. Read-only files have no such filter. */
export function growingNodeName(name: string): string {
  return `${name}-growing`;
}

function fileNodes(
  name: string,
  path: string,
  { direct, aio, locking }: InputOutput,
  readOnly: boolean,
): readonly BlockNode[] {
  const common = { cache: { direct }, discard: 'unmap', 'read-only': readOnly };
  const file = {
    ...common,
    driver: 'file',
    'node-name': readOnly ? fileNodeName(name) : growingNodeName(name),
    filename: path,
    aio,
    ...(locking === undefined ? {} : { locking }),
  };
  if (readOnly) return [file];
  const ahead = {
    ...common,
    driver: 'preallocate',
    'node-name': fileNodeName(name),
    'prealloc-size': growth,
    file: file['node-name'],
  };
  return [file, ahead];
}
