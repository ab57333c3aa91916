/** Makes the data of a VHD image readable for QEMU's tools, without that of its parents. */
import { closeSync, openSync, readSync, realpathSync } from 'node:fs';
import { setImmediate as letOthersRun } from 'node:timers/promises';
import { damaged, listBlocks, vhdBlockSize } from './header.ts';
import { unitSize, ViewWriter } from './view.ts';

const sector = 512;
const block = Number(vhdBlockSize);
/** Blocks between pauses in which this process can do other work. */
const blocksAtOnce = 64;

/** An image of a chain: a VHD, or a raw image at its root. */
export interface VhdSource {
  readonly file: string;
  readonly format: string;
}

/**
 * Writes a view of an image (view.ts) into an empty file.
 *
 * @param chain from the image to the root. The names in the headers are ignored.
 * @param size bytes of the disk.
 * @param length bytes of the file or logical volume.
 * @throws as listBlocks; the filesystem's errors.
 */
export async function writeVhdView(
  fd: number,
  chain: readonly VhdSource[],
  size: number,
  length: number,
): Promise<void> {
  const path = realpathSync(chain[0]?.file ?? '');
  const view = new ViewWriter(fd, size, readStart(path), length);
  const layers = chain.map(({ file, format }) =>
    format === 'vhd' ? new VhdLayer(file) : new RawLayer(file),
  );
  try {
    const [own] = layers;
    if (!(own instanceof VhdLayer)) throw new RangeError(`${path} is no VHD image.`);
    for (const [nth, { index, place }] of listBlocks(path).entries()) {
      if (nth % blocksAtOnce === 0) await letOthersRun();
      // Sectors beyond the end of the file would read as zeros.
      if (place + writtenLength(own.readBitmap(index)) > length) throw damaged(path, 'ends within its data');
      // The bitmap has one bit for each sector, so one byte for each unit.
      const places = Array.from(own.readBitmap(index), (sectors, unit) => {
        const start = unit * unitSize;
        if (sectors === 0 || index * block + start >= size) return undefined;
        // QEMU needs whole and aligned units. Others are copied into the view, with the missing sectors from the parents.
        const isInPlace = sectors === 0xff && place % unitSize === 0;
        return isInPlace ? place + start : view.add(readUnit(layers, index * block + start));
      });
      view.addBlock(index, places);
    }
    view.end();
  } finally {
    for (const layer of layers) layer.close();
  }
}

/** The bytes of a block up to the end of its last written sector. After a crash, a file can end there. */
function writtenLength(bitmap: Buffer): number {
  let count = (bitmap.findLastIndex((bits) => bits !== 0) + 1) * 8;
  while (count > 0 && !hasSector(bitmap, count - 1)) count--;
  return count * sector;
}

function hasSector(bitmap: Buffer, number: number): boolean {
  return ((bitmap[number >> 3] ?? 0) & (0x80 >> (number & 7))) !== 0;
}

function readUnit(layers: readonly (VhdLayer | RawLayer)[], start: number): Buffer {
  const unit = Buffer.alloc(unitSize);
  for (let at = 0; at < unitSize; at += sector) {
    const part = unit.subarray(at, at + sector);
    layers.some((layer) => layer.read(start + at, part));
  }
  return unit;
}

/** A VHD has only some sectors. All others come from its parents. */
class VhdLayer {
  readonly #fd: number;
  /** The position of each block's data; 0 for missing blocks. */
  readonly #places: Float64Array;
  #bitmap: { readonly block: number; readonly bytes: Buffer } | undefined;

  constructor(file: string) {
    const blocks = listBlocks(realpathSync(file));
    this.#places = new Float64Array((blocks.at(-1)?.index ?? -1) + 1);
    for (const { index, place } of blocks) this.#places[index] = place;
    this.#fd = openSync(file, 'r');
  }

  /** The bitmap of the sectors that a block has, from the highest bit of the first byte. */
  readBitmap(index: number): Buffer {
    if (this.#bitmap?.block === index) return this.#bitmap.bytes;
    const bytes = Buffer.alloc(block / sector / 8);
    const place = this.#places[index] ?? 0;
    if (place > 0) readSync(this.#fd, bytes, 0, bytes.length, place - bytes.length);
    this.#bitmap = { block: index, bytes };
    return bytes;
  }

  /** Reads a sector if the image has it. */
  read(start: number, into: Buffer): boolean {
    const index = Math.floor(start / block);
    const number = (start % block) / sector;
    if (!hasSector(this.readBitmap(index), number)) return false;
    readSync(this.#fd, into, 0, into.length, (this.#places[index] ?? 0) + (start % block));
    return true;
  }

  close(): void {
    closeSync(this.#fd);
  }
}

/** A raw image has all sectors, and zeros after its end. */
class RawLayer {
  readonly #fd: number;

  constructor(file: string) {
    this.#fd = openSync(file, 'r');
  }

  read(start: number, into: Buffer): boolean {
    readSync(this.#fd, into, 0, into.length, start);
    return true;
  }

  close(): void {
    closeSync(this.#fd);
  }
}

function readStart(path: string): Buffer {
  const fd = openSync(path, 'r');
  try {
    const start = Buffer.alloc(1 << 16);
    readSync(fd, start, 0, start.length, 0);
    return start;
  } finally {
    closeSync(fd);
  }
}
