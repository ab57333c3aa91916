/** The header of a qcow2 image; see docs/interop/qcow2.txt of QEMU. Integers are big-endian. */
import { closeSync, constants, openSync, readSync } from 'node:fs';
import { PluginError } from '../../src/smapi/errors.ts';
import type { Backing } from '../driver/index.ts';

const magic = 0x514649fb;
/** Bytes to read. The header and its extensions are much shorter. */
const area = 65_536;
/** The maximum length of a backing name, in bytes. */
const longestName = 1023;
const backingFormatExtension = 0xe2792aca;
const dataFileExtension = 0x44415441;
/** XCP-ng's own SRs mark hidden images by this extension (qcow2util.py of sm). */
const hiddenExtension = 0x76617465;

/** Minimum bytes of the header by its version: 2 (compat 0.10) or 3. */
const headerLengths: Readonly<Record<number, number>> = { 2: 72, 3: 104 };

/** Incompatible features. A program must know all that an image has, or refuse the image. */
const dirtyBit = 1n << 0n;
const corruptBit = 1n << 1n;
const dataFileBit = 1n << 2n;
const compressionTypeBit = 1n << 3n;
const extendedL2Bit = 1n << 4n;

/** The header of an image. */
export interface Qcow2Header {
  /** Bytes of the disk. */
  readonly size: bigint;
  readonly backing: Backing | undefined;
  /** The position of the L1 table, in bytes. */
  readonly l1Offset: bigint;
  /** The number of its entries, of 8 bytes each. */
  readonly l1Entries: number;
  /** Bytes of a cluster. */
  readonly cluster: number;
  /** Whether each cluster has 32 parts that are allocated separately. */
  readonly hasSubclusters: boolean;
  /** The position and the length of the table of reference counts in bytes, and the bits of one count. */
  readonly refcounts: { readonly offset: number; readonly length: number; readonly bits: number };
  /** Whether an SR of sm has marked the image as hidden: it belongs to no disk, and only children use it. */
  readonly isHidden: boolean;
  /** Whether the reference counts may be outdated. */
  readonly isDirty: boolean;
  /** The number of snapshots within the image. */
  readonly snapshots: number;
}

/**
 * Reads the header of a qcow2 image.
 *
 * @throws PluginError `ImageDamaged`; `ImageUnsupported` if the image is encrypted, has its data in another file, or has unknown
 * features.
 */
export function readQcow2Header(file: string): Qcow2Header {
  const bytes = readStart(file);
  if (bytes.length < 72 || bytes.readUInt32BE(0) !== magic) {
    throw new PluginError(
      'ImageDamaged',
      `The image ${file} has no qcow2 header. If it is in another format, name that; otherwise restore it from a backup.`,
    );
  }
  const version = bytes.readUInt32BE(4);
  const length = headerLengths[version];
  if (length === undefined) throw unsupported(file, `is in version ${version} of qcow2`);
  if (bytes.length < length) throw damaged(file, 'ends within its header');
  if (bytes.readUInt32BE(32) !== 0) throw unsupported(file, 'is encrypted');
  const extensions = readExtensions(bytes, version === 2 ? length : bytes.readUInt32BE(100));
  const features = version === 2 ? 0n : bytes.readBigUInt64BE(72);
  requireFeatures(file, features, extensions);
  const cluster = 2 ** bytes.readUInt32BE(20);
  return {
    cluster,
    hasSubclusters: (features & extendedL2Bit) !== 0n,
    refcounts: {
      offset: Number(bytes.readBigUInt64BE(48)),
      length: bytes.readUInt32BE(56) * cluster,
      bits: version === 2 ? 16 : 2 ** bytes.readUInt32BE(96),
    },
    size: bytes.readBigUInt64BE(24),
    backing: readBacking(file, bytes, extensions),
    l1Entries: bytes.readUInt32BE(36),
    l1Offset: bytes.readBigUInt64BE(40),
    isHidden: (extensions.get(hiddenExtension)?.[0] ?? 0) !== 0,
    isDirty: (features & dirtyBit) !== 0n,
    snapshots: bytes.readUInt32BE(60),
  };
}

/** The external data file that an image names. Undefined if the image has its data itself. */
export function findDataFile(file: string): string | undefined {
  const bytes = readStart(file);
  const isOfVersion3 = bytes.length >= 104 && bytes.readUInt32BE(0) === magic && bytes.readUInt32BE(4) === 3;
  if (!isOfVersion3 || (bytes.readBigUInt64BE(72) & dataFileBit) === 0n) return undefined;
  return readExtensions(bytes, bytes.readUInt32BE(100)).get(dataFileExtension)?.toString('utf8');
}

/** @throws as readQcow2Header. */
function requireFeatures(file: string, features: bigint, extensions: Extensions): void {
  if ((features & corruptBit) !== 0n) throw damaged(file, 'is marked corrupt');
  if ((features & dataFileBit) !== 0n) {
    const name = extensions.get(dataFileExtension)?.toString('utf8');
    throw unsupported(file, `keeps its data in another file${name === undefined ? '' : ` (${name})`}`);
  }
  const unknown = features & ~(dirtyBit | compressionTypeBit | extendedL2Bit);
  if (unknown !== 0n) throw unsupported(file, `has features of later versions of QEMU (${unknown})`);
}

/** Whether no cluster of an image is allocated, not even for zeros. Then its L1 table is empty. */
export function hasNoClusters(file: string): boolean {
  const { l1Offset, l1Entries } = readQcow2Header(file);
  const table = Buffer.alloc(l1Entries * 8);
  const read = readAt(file, table, Number(l1Offset));
  return read === table.length && table.every((byte) => byte === 0);
}

function readBacking(file: string, bytes: Buffer, extensions: Extensions): Backing | undefined {
  const offset = bytes.readBigUInt64BE(8);
  if (offset === 0n) return undefined;
  const name = Buffer.alloc(bytes.readUInt32BE(16));
  if (name.length > longestName || readAt(file, name, Number(offset)) < name.length) {
    throw damaged(file, 'has its backing name outside its header');
  }
  return { name: name.toString('utf8'), format: extensions.get(backingFormatExtension)?.toString('utf8') };
}

/** The extensions of a header, by their types. */
type Extensions = ReadonlyMap<number, Buffer>;

/** Reads the extensions between header and backing name. Each has a type and a length of 4 bytes, and data that is padded to 8 bytes. */
function readExtensions(bytes: Buffer, start: number): Extensions {
  const backing = Number(bytes.readBigUInt64BE(8));
  const end = backing === 0 ? bytes.length : Math.min(backing, bytes.length);
  const extensions = new Map<number, Buffer>();
  for (let at = start; at + 8 <= end;) {
    const type = bytes.readUInt32BE(at);
    const length = bytes.readUInt32BE(at + 4);
    if (type === 0) break;
    extensions.set(type, bytes.subarray(at + 8, at + 8 + length));
    at += 8 + Math.ceil(length / 8) * 8;
  }
  return extensions;
}

function readStart(file: string): Buffer {
  const buffer = Buffer.alloc(area);
  return buffer.subarray(0, readAt(file, buffer, 0));
}

function readAt(file: string, buffer: Buffer, position: number): number {
  const fd = openSync(file, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  try {
    return readSync(fd, buffer, 0, buffer.length, position);
  } finally {
    closeSync(fd);
  }
}

export function damaged(file: string, what: string): PluginError {
  return new PluginError('ImageDamaged', `The image ${file} ${what}; restore it from a backup.`);
}

function unsupported(file: string, what: string): PluginError {
  return new PluginError(
    'ImageUnsupported',
    `The image ${file} ${what}. Convert it into a new image (qemu-img convert -O qcow2), and use that.`,
  );
}
