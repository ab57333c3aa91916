/**
 * Reads the tables of a qcow2 image; see docs/interop/qcow2.txt of QEMU. `qemu-img map` cannot read only a few of them, and does not
 * compare them with the length of the file.
 */
import { closeSync, fstatSync, readSync } from 'node:fs';
import { posix } from '../../src/posix/index.ts';
import { truncated } from '../driver/truncated.ts';
import { alignment, openDirect } from '../tools/direct-read.ts';
import { damaged, type Qcow2Header, readQcow2Header } from './header.ts';

/** QEMU's limits, in bytes. */
const [smallestCluster, biggestCluster, biggestTable] = [512, 2 << 20, 32 << 20];
const subclusters = 32;
const compressedBit = 1 << 30;

/** A cluster of the disk, as an L2 table describes it. */
export interface Cluster {
  /** Its position in the file. 0 if it has none, or is compressed. */
  readonly offset: number;
  /** Bytes from its start to the end of its last data. */
  readonly used: number;
  /** Whether all of it reads as zeros, and hides the parent. */
  readonly isZero: boolean;
}

export class Tables implements Disposable {
  readonly header: Qcow2Header;
  /** Bytes of an entry of an L2 table. */
  readonly entryLength: number;
  readonly #file: string;
  readonly #fd: number;

  /** @throws as readQcow2Header. */
  constructor(file: string) {
    this.header = readQcow2Header(file);
    const { cluster, hasSubclusters, l1Entries, refcounts } = this.header;
    const isPossible = cluster >= smallestCluster && cluster <= biggestCluster && refcounts.bits <= 64;
    if (!isPossible || Math.max(l1Entries * 8, refcounts.length) > biggestTable)
      throw damaged(file, 'has impossible sizes in its header');
    this.entryLength = hasSubclusters ? 16 : 8;
    this.#file = file;
    this.#fd = openDirect(file);
  }

  /** Bytes of the file, now. */
  get length(): number {
    return fstatSync(this.#fd).size;
  }

  /** The positions of the L2 tables in the order of the disk. 0 stands for a missing table. */
  listL2Tables(): readonly number[] {
    return this.readOffsets(Number(this.header.l1Offset), this.header.l1Entries * 8);
  }

  /** Reads a table whose entries are positions of other tables. */
  readOffsets(position: number, length: number): readonly number[] {
    const table = this.read(position, length);
    return Array.from({ length: length / 8 }, (_, index) => offsetAt(table, index * 8));
  }

  /** Reads entries of an L2 table. */
  readClusters(position: number, count: number): readonly Cluster[] {
    const { cluster, hasSubclusters } = this.header;
    const table = this.read(position, count * this.entryLength);
    return Array.from({ length: count }, (_, index) => {
      const at = index * this.entryLength;
      if ((table.readUInt32BE(at) & compressedBit) !== 0) return { offset: 0, used: 0, isZero: false };
      const offset = offsetAt(table, at);
      if (hasSubclusters) {
        const used = ((subclusters - Math.clz32(table.readUInt32BE(at + 12))) * cluster) / subclusters;
        return { offset, used, isZero: table.readInt32BE(at + 8) === -1 };
      }
      const isZero = (table.readUInt8(at + 7) & 1) !== 0;
      return { offset, used: isZero || offset === 0 ? 0 : cluster, isZero };
    });
  }

  /** Whether a cluster of the file with this number or a higher one has a reference. */
  isCountedFrom(first: number): boolean {
    const { cluster, refcounts } = this.header;
    const perBlock = (cluster * 8) / refcounts.bits;
    const block = Math.floor(first / perBlock);
    if (block * 8 >= refcounts.length) return false;
    const blocks = this.readOffsets(refcounts.offset + block * 8, refcounts.length - block * 8);
    return blocks.some((position, index) => {
      if (position === 0) return false;
      const from = index === 0 ? Math.floor(((first % perBlock) * refcounts.bits) / 8) : 0;
      return !this.read(position + from, cluster - from).equals(Buffer.alloc(cluster - from));
    });
  }

  /** @throws PluginError `ImageDamaged` if the file ends before. */
  read(position: number, length: number): Buffer {
    const skipped = position % alignment;
    const bytes = posix().alignedBuffer(Math.max(1, Math.ceil((skipped + length) / alignment)) * alignment);
    const isPossible = Number.isSafeInteger(position + length);
    if (!isPossible || readSync(this.#fd, bytes, 0, bytes.length, position - skipped) < skipped + length)
      throw truncated(this.#file, this.length, position + length);
    return bytes.subarray(skipped, skipped + length);
  }

  [Symbol.dispose](): void {
    closeSync(this.#fd);
  }
}

/** Bits 9 to 55 of an entry. */
function offsetAt(table: Buffer, at: number): number {
  return (table.readUInt32BE(at) & 0xffffff) * 2 ** 32 + ((table.readUInt32BE(at + 4) & ~0x1ff) >>> 0);
}
