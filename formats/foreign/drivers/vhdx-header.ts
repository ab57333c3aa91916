/** Reads the metadata of VHDX images; see [MS-VHDX] of Microsoft. Integers are little-endian. */
import { damaged, type OpenFile, read64 } from './bytes.ts';

const KiB = 1 << 10;
const MiB = 1 << 20;

/** GUIDs of regions and of metadata items, in the byte order of the file. */
const guids = {
  blockTable: '6677c22d23f600429d64115e9bfd4a08',
  metadata: '06a27c8b90479a4bb8fe575f050f886e',
  fileParameters: '3767a1ca36fa434db3b633f0aa44e76b',
  size: '2442a52f1bcd7648b2115dbed83bf4b8',
  sectorSize: '1dbf41816fa90947ba47f233a8faab5f',
  parentLocator: '2d5fd3a80bb34d45abf7d3d84834ab0c',
} as const;
const hasParentFlag = 2;
const fullyPresent = 6;

export interface VhdxMetadata {
  /** Bytes of the disk, of a block, and of a logical sector. */
  readonly size: number;
  readonly blockSize: number;
  readonly sectorSize: number;
  /** The position of the table of blocks, in bytes. */
  readonly tableOffset: number;
  /** The parent's paths on Windows. Undefined for an image without a parent. */
  readonly parentNames: readonly string[] | undefined;
}

/** @throws Error whose message is a part of a sentence. */
export function readVhdxMetadata(file: OpenFile): VhdxMetadata {
  const regions = readChecked(file, 192 * KiB, 64 * KiB, 'regi');
  if (regions === undefined) throw damaged('its table of regions is truncated or damaged');
  const findRegion = (guid: string): number =>
    read64(findEntry(regions, 16, regions.readUInt32LE(8), guid), 16);
  const start = findRegion(guids.metadata);
  const items = readWhole(file, start, 64 * KiB);
  const readItem = (guid: string, least: number): Buffer => {
    const entry = findEntry(items, 32, items.readUInt16LE(10), guid);
    const length = Math.max(least, Math.min(entry.readUInt32LE(20), MiB));
    return readWhole(file, start + entry.readUInt32LE(16), length);
  };
  const parameters = readItem(guids.fileParameters, 8);
  const blockSize = parameters.readUInt32LE(0);
  if (blockSize < MiB || blockSize > 256 * MiB) throw damaged('its size of blocks is invalid');
  const hasParent = (parameters.readUInt32LE(4) & hasParentFlag) !== 0;
  return {
    size: read64(readItem(guids.size, 8), 0),
    blockSize,
    sectorSize: readItem(guids.sectorSize, 4).readUInt32LE(0),
    tableOffset: findRegion(guids.blockTable),
    parentNames: hasParent ? parseLocator(readItem(guids.parentLocator, 20)) : undefined,
  };
}

/** Whether the log has entries of the current header. The tables may be stale until a writer replays them. */
export function hasPendingLog(file: OpenFile): boolean {
  const [header] = [64 * KiB, 128 * KiB]
    .flatMap((position) => readChecked(file, position, 4 * KiB, 'head') ?? [])
    .toSorted((one, other) => Number(other.readBigUInt64LE(8) - one.readBigUInt64LE(8)));
  if (header === undefined) throw damaged('its headers are truncated or damaged');
  const guid = header.subarray(48, 64);
  if (guid.every((byte) => byte === 0)) return false;
  for (let at = 0; at < header.readUInt32LE(68); at += 4 * KiB) {
    const entry = readWhole(file, read64(header, 72) + at, 48);
    if (entry.toString('latin1', 0, 4) === 'loge' && entry.subarray(32).equals(guid)) return true;
  }
  return false;
}

/** Lists the blocks with data, by their bytes in the file. */
export function* listVhdxBlocks(
  file: OpenFile,
  { size, blockSize, sectorSize, tableOffset }: VhdxMetadata,
): Generator<{ readonly offset: number; readonly length: number }> {
  // After the entries for each 2^23 sectors, the table has one entry for a bitmap.
  const perChunk = Math.floor((2 ** 23 * sectorSize) / blockSize);
  const count = Math.ceil(size / blockSize);
  for (let first = 0; first < count; first += perChunk) {
    const entries = Math.min(perChunk, count - first);
    const table = readWhole(file, tableOffset + (first + first / perChunk) * 8, entries * 8);
    for (let index = 0; index < entries; index++) {
      const entry = table.readBigUInt64LE(index * 8);
      if (Number(entry & 7n) !== fullyPresent) continue;
      const length = Math.min(blockSize, size - (first + index) * blockSize);
      yield { offset: Number(entry >> 20n) * MiB, length };
    }
  }
}

/** A locator is a list of keys and values in UTF-16. */
function parseLocator(locator: Buffer): readonly string[] {
  const names: string[] = [];
  const end = Math.min(20 + locator.readUInt16LE(18) * 12, locator.length - 11);
  for (let at = 20; at < end; at += 12) {
    const text = (offset: number, length: number): string => {
      const start = locator.readUInt32LE(at + offset);
      return locator.toString('utf16le', start, start + locator.readUInt16LE(at + length));
    };
    if (text(0, 8).endsWith('_path')) names.push(text(4, 10));
  }
  return names;
}

/** Both tables have entries of 32 bytes that start with a GUID. */
function findEntry(table: Buffer, start: number, count: number, guid: string): Buffer {
  for (let at = start; at < start + count * 32 && at + 32 <= table.length; at += 32) {
    if (table.toString('hex', at, at + 16) === guid) return table.subarray(at, at + 32);
  }
  throw damaged('its metadata is incomplete');
}

function readWhole(file: OpenFile, position: number, length: number): Buffer {
  const bytes = file.read(position, length);
  if (bytes.length < length) throw damaged('it is truncated');
  return bytes;
}

/** Undefined if the signature or the checksum is wrong. */
function readChecked(
  file: OpenFile,
  position: number,
  length: number,
  signature: string,
): Buffer | undefined {
  const bytes = file.read(position, length);
  if (bytes.length < length || bytes.toString('latin1', 0, 4) !== signature) return undefined;
  return bytes.readUInt32LE(4) === checksumOf(bytes) ? bytes : undefined;
}

/** The CRC-32C of a structure, whose own checksum in the bytes 4 to 7 counts as zeros. */
export function checksumOf(bytes: Buffer): number {
  let crc = ~0;
  for (let at = 0; at < bytes.length; at++) {
    crc ^= at >= 4 && at < 8 ? 0 : (bytes[at] ?? 0);
    for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (crc & 1 ? 0x82f63b78 : 0);
  }
  return ~crc >>> 0;
}
