/** Estimates the space that copies of images take. Copies are not compressed, and zeros take no space there. */
import { type FileHandle, open } from 'node:fs/promises';

/** A part of a disk that may have data. */
export interface DataPart {
  /** Bytes. */
  readonly length: number;
  /** The position of the data. Undefined if it is compressed. */
  readonly place: { readonly file: string; readonly offset: number } | undefined;
}

/** Data that will be copied into a new image. */
export interface CopySource {
  /** Bytes of the disk. */
  readonly size: number;
  /** Bytes that its files take. Undefined if they may be compressed. */
  readonly allocated: number | undefined;
  readonly eachPart: (take: (part: DataPart) => void) => Promise<void> | void;
}

/** qemu-img omits runs of zeros from a copy in units of this many bytes. */
const unit = 4096;
const zeros = Buffer.alloc(1 << 20);

/**
 * Estimates the bytes that each copy takes. Starts with the sizes of files. If the result exceeds the free space, it reads the tables of
 * the images, and then their data.
 *
 * @param free bytes for all copies together.
 * @param readsData whether data may be read, which takes a long time.
 * @returns the bytes for each source. Their sum exceeds `free` if the copies do not fit.
 * @throws as the sources' eachPart; the filesystem's errors; the signal's reason.
 */
export async function estimateCopies(
  sources: readonly CopySource[],
  free: number,
  readsData: boolean,
  signal?: AbortSignal,
): Promise<readonly number[]> {
  const byFiles = estimateByFiles(sources);
  if (byFiles !== undefined && sumOf(byFiles) <= free) return byFiles;
  const parts: DataPart[][] = [];
  for (const source of sources) {
    signal?.throwIfAborted();
    const held: DataPart[] = [];
    await source.eachPart((part) => held.push(part));
    parts.push(held);
  }
  const byTables = withTables(
    sources,
    parts.map((held) => sumOf(held.map(({ length }) => length))),
  );
  if (sumOf(byTables) <= free || !readsData) return byTables;
  const byData: number[] = [];
  for (const held of parts) {
    byData.push(await countData(held, free - sumOf(byData), signal));
    if (sumOf(byData) > free) return byTables;
  }
  return withTables(sources, byData);
}

/** Estimates the bytes that each copy takes by the sizes of files. Undefined if data may be compressed. */
export function estimateByFiles(sources: readonly CopySource[]): readonly number[] | undefined {
  const sizes = sources.flatMap(({ allocated }) => allocated ?? []);
  return sizes.length === sources.length ? withTables(sources, sizes) : undefined;
}

export function sumOf(numbers: readonly number[]): number {
  return numbers.reduce((sum, each) => sum + each, 0);
}

/** Adds the tables. An image needs 128 KiB of tables for each GiB of the disk that has data. */
function withTables(sources: readonly CopySource[], bytes: readonly number[]): readonly number[] {
  return bytes.map((data, index) => {
    const tables = Math.min((sources[index]?.size ?? 0) / 8192, data * 32);
    return Math.ceil(data + tables + (512 << 10));
  });
}

/** Counts the bytes in units that are not all zeros. Stops when the count exceeds `enough`. */
async function countData(parts: readonly DataPart[], enough: number, signal?: AbortSignal): Promise<number> {
  const files = new Map<string, FileHandle>();
  const buffer = Buffer.alloc(zeros.length);
  let count = 0;
  try {
    for (const { length, place } of parts) {
      if (place === undefined) count += length;
      for (let at = 0; place !== undefined && at < length && count <= enough;) {
        signal?.throwIfAborted();
        const file = files.get(place.file) ?? (await open(place.file, 'r'));
        files.set(place.file, file);
        const wanted = Math.min(buffer.length, length - at);
        const { bytesRead } = await file.read(buffer, 0, wanted, place.offset + at);
        if (bytesRead === 0) break;
        count += countUnits(buffer.subarray(0, bytesRead));
        at += bytesRead;
      }
    }
    return count;
  } finally {
    for (const file of files.values()) await file.close();
  }
}

function countUnits(bytes: Buffer): number {
  if (bytes.equals(zeros.subarray(0, bytes.length))) return 0;
  let count = 0;
  for (let at = 0; at < bytes.length; at += unit) {
    const part = bytes.subarray(at, at + unit);
    if (!part.equals(zeros.subarray(0, part.length))) count += unit;
  }
  return count;
}
