/**
 * Reads the three kinds of sparse extents of VMDK images. Each has a directory of tables, and tables of grains. Integers are
 * little-endian, and positions count in sectors.
 */
import { statSync } from 'node:fs';
import { basename } from 'node:path';
import { setImmediate as letOthersRun } from 'node:timers/promises';
import { damaged, type OpenFile, openToRead, read64, readAt, sector } from './bytes.ts';
import { longestDescriptor } from './vmdk-descriptor.ts';

/** The header of a sparse extent. Sizes and positions are in bytes. */
export interface SparseHeader {
  /** The type by which QEMU opens the extent. */
  readonly type: 'SPARSE' | 'SESPARSE';
  readonly capacity: number;
  readonly grainSize: number;
  readonly directory: number;
  readonly entrySize: number;
  readonly tableEntries: number;
  readonly isCompressed: boolean;
  /** The position that an entry of the directory or of a table names; 0 for none. */
  tableAt(directory: Buffer, at: number): number;
  grainAt(table: Buffer, at: number): number;
}

type ReadHeader = (header: Buffer, file: string) => SparseHeader;

const kinds: Readonly<Record<string, ReadHeader>> = {
  KDMV: readHosted,
  COWD: readDelta,
  '\xbe\xba\xfe\xca': readSeSparse,
};

export function isSparseExtent(start: Buffer): boolean {
  return Object.hasOwn(kinds, start.toString('latin1', 0, 4));
}

/** The bytes of the descriptor inside a sparse extent. They are empty or zeros if the descriptor is a file of its own. */
export function readEmbeddedDescriptor(file: string): Buffer {
  const header = readAt(file, 0, sector);
  if (header.length < sector || header.toString('latin1', 0, 4) !== 'KDMV') return Buffer.alloc(0);
  return readAt(file, read64(header, 28) * sector, Math.min(read64(header, 36) * sector, longestDescriptor));
}

/** @throws Error whose message is a part of a sentence. */
export function readSparseHeader(file: string): SparseHeader {
  const bytes = readAt(file, 0, sector);
  if (bytes.length < sector) throw truncated(file);
  const header = kinds[bytes.toString('latin1', 0, 4)]?.(bytes, file);
  // For an extent without a capacity, QEMU would open the files that its embedded descriptor names.
  if (header === undefined || header.capacity === 0 || header.grainSize === 0 || header.tableEntries === 0) {
    throw damaged(`${basename(file)} has no valid header of a sparse extent`);
  }
  return header;
}

/** The extents of VMware Workstation and of OVF exports. */
function readHosted(first: Buffer, file: string): SparseHeader {
  if ((first.readUInt32LE(8) & 1) !== 0 && first.toString('latin1', 73, 77) !== '\n \r\n') {
    throw damaged(`${basename(file)} was transferred as text, which has changed its bytes`);
  }
  const end = Math.ceil(statSync(file).size / sector) * sector;
  // A stream has its tables at the end, followed by a second header.
  const header = first.readBigInt64LE(56) === -1n ? readAt(file, end - 2 * sector, sector) : first;
  const isHeader = header.length === sector && header.toString('latin1', 0, 4) === 'KDMV';
  if (!isHeader || read64(header, 12) !== read64(first, 12) || read64(header, 64) * sector > end) {
    throw truncated(file);
  }
  const hasZeroGrains = (header.readUInt32LE(8) & 4) !== 0;
  const tableEntries = header.readUInt32LE(44);
  return {
    type: 'SPARSE',
    capacity: read64(header, 12) * sector,
    grainSize: read64(header, 20) * sector,
    directory: read64(header, 56) * sector,
    entrySize: 4,
    tableEntries: tableEntries > 512 ? 0 : tableEntries,
    isCompressed: header.readUInt16LE(77) === 1,
    tableAt: sectorAt,
    grainAt: (table, at) => (hasZeroGrains && table.readUInt32LE(at) === 1 ? 0 : sectorAt(table, at)),
  };
}

/** The snapshots of ESXi on VMFS 5 and NFS: `-delta.vmdk`. */
function readDelta(header: Buffer): SparseHeader {
  return {
    type: 'SPARSE',
    capacity: sectorAt(header, 12),
    grainSize: sectorAt(header, 16),
    directory: sectorAt(header, 20),
    entrySize: 4,
    tableEntries: 4096,
    isCompressed: false,
    tableAt: sectorAt,
    grainAt: sectorAt,
  };
}

/** The snapshots of ESXi on VMFS 6: `-sesparse.vmdk`. */
function readSeSparse(header: Buffer, file: string): SparseHeader {
  const bytesAt = (at: number): number => read64(header, at) * sector;
  const state = readAt(file, bytesAt(80), sector);
  if (state.length < sector) throw truncated(file);
  if (read64(state, 24) !== 0) {
    throw new Error(
      `${basename(file)} was not closed, and its journal has pending writes. Shut down its VM, and copy the disk again`,
    );
  }
  const [grainSize, tableSize, tables, grains] = [bytesAt(24), bytesAt(32), bytesAt(144), bytesAt(192)];
  return {
    type: 'SESPARSE',
    capacity: bytesAt(16),
    grainSize,
    directory: bytesAt(128),
    entrySize: 8,
    tableEntries: tableSize === 64 * sector ? tableSize / 8 : 0,
    isCompressed: false,
    tableAt: (directory, at) =>
      directory.readUInt32LE(at + 4) === 0 ? 0 : tables + directory.readUInt32LE(at) * tableSize,
    grainAt(table, at) {
      // The top 4 bits are 3 for data. The next 12 bits are the low bits of the grain's number, and the rest are its high bits.
      const top = table.readUInt16LE(at + 6);
      return top >> 12 === 3 ? grains + (table.readUIntLE(at, 6) * 4096 + (top & 0xfff)) * grainSize : 0;
    },
  };
}

/**
 * Lists the grains with data, by their positions in the file and their bytes on the disk.
 *
 * @throws Error whose message is a part of a sentence, if the file is truncated. QEMU would read the missing part as zeros.
 */
export async function eachGrain(file: string, take: (offset: number, length: number) => void): Promise<void> {
  const { capacity, grainSize, directory, entrySize, tableEntries, isCompressed, tableAt, grainAt } =
    readSparseHeader(file);
  using opened = openToRead(file);
  const end = statSync(file).size;
  const readEntries = (position: number, count: number): Buffer => {
    if (position + count * entrySize > end) throw truncated(file);
    return opened.read(position, count * entrySize);
  };
  const span = grainSize * tableEntries;
  const tables = readEntries(directory, Math.ceil(capacity / span));
  let last = 0;
  for (let index = 0; index * span < capacity; index++) {
    const position = tableAt(tables, index * entrySize);
    if (position === 0) continue;
    await letOthersRun();
    const rest = Math.min(span, capacity - index * span);
    const table = readEntries(position, Math.ceil(rest / grainSize));
    for (let grain = 0; grain * grainSize < rest; grain++) {
      const offset = grainAt(table, grain * entrySize);
      if (offset === 0) continue;
      const length = Math.min(grainSize, rest - grain * grainSize);
      if (!isCompressed && offset + length > end) throw truncated(file);
      last = Math.max(last, offset);
      take(offset, length);
    }
  }
  if (isCompressed && last > 0 && endOfCompressed(opened, last) > end) throw truncated(file);
}

/** A compressed grain starts with its sector on the disk (8 bytes) and its length in the file (4 bytes). */
function endOfCompressed(opened: OpenFile, offset: number): number {
  const marker = opened.read(offset, 12);
  return offset + 12 + (marker.length < 12 ? 0 : marker.readUInt32LE(8));
}

function sectorAt(bytes: Buffer, at: number): number {
  return bytes.readUInt32LE(at) * sector;
}

export function truncated(file: string): Error {
  return damaged(`${basename(file)} is truncated`);
}
