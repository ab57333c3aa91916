/**
 * The disks of VMware, with their extents and snapshots.
 *
 * QEMU never sees a descriptor of the source, because it would open any path in it, and skip the lines that it does not know. It gets a
 * new descriptor with the checked extents.
 */
import { ftruncateSync, statSync, writeFileSync } from 'node:fs';
import { basename } from 'node:path';
import { PluginError } from '../../../src/smapi/errors.ts';
import { messageOf } from '../../../src/text/error-message.ts';
import { type DataPart, sumOf } from '../../tools/data-size.ts';
import { damaged, openToRead, pathOfFd, readAt, sector, wrongSectors } from './bytes.ts';
import type { Description, SourceDriver, SourceFile } from './driver.ts';
import type { Extent, ForeignImage } from './image.ts';
import { findInside, pathOfName, placesOfParent } from './inside.ts';
import { type BlockNode, closing, eachMappedPart, fileNode, openScratchFile } from './nodes.ts';
import {
  type Descriptor,
  type ExtentLine,
  formatDescriptor,
  longestDescriptor,
  parseDescriptor,
  requireComplete,
} from './vmdk-descriptor.ts';
import {
  eachGrain,
  isSparseExtent,
  readEmbeddedDescriptor,
  readSparseHeader,
  truncated,
} from './vmdk-sparse.ts';

const flatTypes = ['FLAT', 'VMFS'];
const sparseTypes = ['SPARSE', 'VMFSSPARSE', 'SESPARSE'];
const noParent = 0xffffffff;
const cloneIt = 'Clone the disk in VMware (vmkfstools -i), and import the clone';

export const vmdkSource: SourceDriver = {
  describe(source) {
    const { descriptor, isEmbedded } = readDescriptor(source.file);
    requireSupported(descriptor);
    const extents = isEmbedded
      ? [ownExtent(source.file, descriptor)]
      : descriptor.extents.map((line) => findExtent(source, line));
    const size = extents.reduce((sum, { length }) => sum + BigInt(length), 0n);
    return { size, extents, parent: findParent(source, descriptor) };
  },

  listNamed(file) {
    const { descriptor, isEmbedded } = readDescriptor(file);
    const parent = descriptor.values.get('parentfilenamehint');
    return {
      extents: isEmbedded ? [] : descriptor.extents.flatMap(({ name }) => pathOfName(file, name) ?? []),
      parents: parent ? placesOfParent(file, parent) : [],
    };
  },

  async open([image, ...parents]) {
    await explainDamage(image, async () => {
      for (const { file, isSparse } of image.extents ?? []) if (isSparse) await eachGrain(file, () => {});
    });
    using opened = new DisposableStack();
    const alone = openExtents(image, opened);
    const backing = parents.reduceRight<BlockNode | null>(
      (below, parent) => ({ ...openExtents(parent, opened), backing: below }),
      null,
    );
    // A snapshot of ESXi stores single sectors.
    return { file: image.file, whole: { ...alone, backing }, alone, hasSmallUnits: true, ...closing(opened) };
  },

  copySource: ({ size, used, extents = [] }) => ({
    size: Number(size),
    allocated: extents.some(({ isSparse }) => isSparse) ? undefined : Number(used),
    async eachPart(take) {
      // The import of a damaged image reports the damage. It must not stop the plan for the other disks.
      for (const extent of extents) await eachPartOf(extent, take).catch(() => take(wholeOf(extent)));
    },
  }),
};

function readDescriptor(file: string): { readonly descriptor: Descriptor; readonly isEmbedded: boolean } {
  const isEmbedded = isSparseExtent(readAt(file, 0, sector));
  const descriptor = findDescriptor(file);
  if (descriptor !== undefined) return { descriptor, isEmbedded };
  if (isEmbedded) readSparseHeader(file);
  throw new Error(
    'it is only a part of a vmdk disk. Copy its descriptor, a small .vmdk file, into the same folder',
  );
}

function requireSupported(descriptor: Descriptor): void {
  const { values, extents } = descriptor;
  if (values.keys().some((key) => key.startsWith('encryption.'))) {
    throw new Error('it is encrypted. Decrypt its VM in VMware, and copy the disk again');
  }
  requireComplete(descriptor);
  const sectorSize = Number(values.get('ddb.logicalsectorsize') ?? sector);
  if (sectorSize !== sector) throw wrongSectors(sectorSize);
  for (const { access, type, length } of extents) {
    const isKnown = flatTypes.includes(type) || sparseTypes.includes(type);
    if (!isKnown || access === 'NOACCESS') {
      throw new Error(`it has an extent without data in a file (${access} ${type}). ${cloneIt}`);
    }
    if (length === 0) throw damaged('its descriptor lists an empty extent');
  }
}

/** An embedded descriptor has the name that its file had at first, so the name does not count. */
function ownExtent(file: string, { extents }: Descriptor): Extent {
  if (extents.length > 1) throw new Error(`it has both data and further extents. ${cloneIt}`);
  return { file, isSparse: true, offset: 0, length: readSparseHeader(file).capacity };
}

function findExtent(source: SourceFile, { type, name, offset, length }: ExtentLine): Extent {
  const found = findInside(source.folder, pathOfName(source.file, name));
  if ('fault' in found) {
    throw new Error(
      `its extent ${JSON.stringify(name)} ${found.fault}. Copy that file beside the descriptor, which must name it without a path`,
    );
  }
  const { file } = found;
  const isSparse = sparseTypes.includes(type);
  if (!isSparse && statSync(file).size < offset + length) throw truncated(file);
  if (isSparse && readSparseHeader(file).capacity !== length) {
    throw damaged(`${basename(file)} has another size than its descriptor says`);
  }
  return { file, isSparse, offset, length };
}

/** VMware changes the content id (CID) of an image when it writes to it. A snapshot has the id that its parent had. */
function findParent({ file, folder }: SourceFile, descriptor: Descriptor): Description['parent'] {
  const { values } = descriptor;
  const name = values.get('parentfilenamehint');
  const id = Number.parseInt(values.get('parentcid') ?? 'ffffffff', 16);
  if (!name && id === noParent) return undefined;
  if (!name) throw new Error(`it is a snapshot that does not name its parent. ${cloneIt}`);
  const places = placesOfParent(file, name).map((place) => findInside(folder, place));
  const files = places.flatMap((place) => ('file' in place ? [place.file] : []));
  const own = files.find((each) => idOf(findDescriptor(each)) === id);
  if (own !== undefined && sizeOf(descriptor) < sizeOf(findDescriptor(own))) {
    throw damaged('its descriptor lists less data than its parent has');
  }
  if (own !== undefined) return { file: own, format: 'vmdk' };
  const [first = { fault: 'is missing' }] = places;
  const fault =
    files.length === 0 && 'fault' in first
      ? first.fault
      : 'is another image, or was written after the snapshot';
  throw new Error(
    `its parent ${JSON.stringify(name)} ${fault}. Copy the right parent beside it, or delete the snapshots of its VM in VMware first`,
  );
}

function idOf(descriptor: Descriptor | undefined): number {
  return Number.parseInt(descriptor?.values.get('cid') ?? '', 16);
}

function sizeOf(descriptor: Descriptor | undefined): number {
  return sumOf(descriptor?.extents.map(({ length }) => length) ?? []);
}

/** Undefined for a file that is no VMDK image. */
function findDescriptor(file: string): Descriptor | undefined {
  const start = readAt(file, 0, longestDescriptor);
  return parseDescriptor(isSparseExtent(start) ? readEmbeddedDescriptor(file) : start);
}

/** The new descriptor names open files, because it cannot quote all characters of a path. */
function openExtents({ extents = [] }: ForeignImage, opened: DisposableStack): BlockNode {
  const lines = extents.map(({ file, isSparse, offset, length }) => {
    const { path } = opened.use(openToRead(file));
    return { type: isSparse ? readSparseHeader(file).type : 'FLAT', name: path, offset, length };
  });
  const fd = openScratchFile(opened);
  writeFileSync(fd, formatDescriptor(lines));
  // QEMU finds the footer of a stream by the length of the descriptor's file. A hole makes both lengths equal.
  const stream = extents.find(({ file, isSparse }) => isSparse && readSparseHeader(file).isCompressed);
  if (stream !== undefined) ftruncateSync(fd, statSync(stream.file).size);
  return { driver: 'vmdk', file: fileNode(pathOfFd(fd)), backing: null };
}

async function explainDamage({ file }: ForeignImage, check: () => Promise<void>): Promise<void> {
  try {
    await check();
  } catch (error) {
    throw new PluginError('ImageDamaged', `The image ${file} cannot be read: ${messageOf(error)}.`, {
      cause: error,
    });
  }
}

function wholeOf({ file }: Extent): DataPart {
  return { length: statSync(file).size, place: undefined };
}

async function eachPartOf(extent: Extent, take: (part: DataPart) => void): Promise<void> {
  const { file, isSparse, offset, length: size } = extent;
  if (!isSparse) {
    await eachMappedPart({ driver: 'raw', offset, size, file: fileNode(file) }, file, size, take);
    return;
  }
  const { isCompressed } = readSparseHeader(file);
  // Grains are joined, because a big disk has millions of them.
  let [start, length] = [0, 0];
  const endRun = (): void => take({ length, place: isCompressed ? undefined : { file, offset: start } });
  await eachGrain(file, (position, bytes) => {
    if (!isCompressed && position !== start + length) {
      endRun();
      [start, length] = [position, 0];
    }
    length += bytes;
  });
  endRun();
}
