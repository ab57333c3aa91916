/**
 * Gives the space back that zeros take in an image's file. Only the filesystem's allocation changes, and no byte that the disk reads. So
 * running disks may read the image meanwhile, and a crash harms nothing.
 */
import { closeSync, fstatSync, read } from 'node:fs';
import { promisify } from 'node:util';
import { posix } from '../../src/posix/index.ts';
import { rest } from '../../src/wait.ts';
import type { FormatDriver, MergeOptions } from '../driver/index.ts';
import { openDirect } from './direct-read.ts';

/** Bytes of the smallest hole. Smaller ones would slow later writes down. */
const unit = 128 << 10;
const samples = 64;
/** The most units with data that become one hole. A process that needs the image waits for that. */
const longestHole = 2048;
const zeros = Buffer.alloc(unit);
/** The kinds of units of a file. All others have tables, or are only partly data. */
const [data, unneeded] = [1, 2];

/** An open image, with the parts of its file that could become holes. */
export class SparseFile implements Disposable {
  readonly #fd: number;
  readonly #units: Uint8Array;
  readonly #buffer = posix().alignedBuffer(unit);
  /** Bytes of data outside of whole units. */
  #fragments = 0;

  private constructor(file: string) {
    this.#fd = openDirect(file);
    this.#units = new Uint8Array(Math.floor(fstatSync(this.#fd).size / unit));
  }

  /** @throws as the driver's eachStored; the filesystem's errors. */
  static async open(file: string, { eachStored }: FormatDriver, signal: AbortSignal): Promise<SparseFile> {
    using opened = new DisposableStack();
    const sparse = opened.use(new SparseFile(file));
    await eachStored?.(
      file,
      ({ offset, length, isData }) => {
        const [first, end] = [Math.ceil(offset / unit), Math.floor((offset + length) / unit)];
        sparse.#units.fill(isData ? data : unneeded, first, end);
        if (isData) sparse.#fragments += length - Math.max(0, end - first) * unit;
      },
      signal,
    );
    opened.move();
    return sparse;
  }

  /** Estimates the bytes that {@link dig} frees, from some reads. */
  async estimateWaste(): Promise<number> {
    const held = this.#count(data);
    const step = Math.max(1, held / samples);
    let [seen, next, taken, found] = [0, Math.random() * step, 0, 0];
    for (let index = this.#units.indexOf(data); index >= 0; index = this.#units.indexOf(data, index + 1)) {
      if (++seen <= next) continue;
      next += step;
      taken++;
      if (await this.#isZero(index)) found++;
    }
    const needed = held * unit * (1 - found / Math.max(taken, 1));
    // Some of these units may be holes already.
    const allocated = fstatSync(this.#fd).blocks * 512 - this.#fragments;
    return Math.min((held + this.#count(unneeded)) * unit, allocated) - needed;
  }

  /** Reads all data, and makes holes. No process may write to the image. */
  async dig(options: MergeOptions): Promise<void> {
    const { signal, rate, onProgress } = options;
    const [total, began] = [this.#count(data), performance.now()];
    let [start, done, inHole] = [0, 0, 0];
    for (let index = 0; index < this.#units.length; index++) {
      let isHole = this.#units[index] === unneeded;
      if (this.#units[index] === data) {
        signal.throwIfAborted();
        isHole = await this.#isZero(index);
        inHole++;
        onProgress(++done / total);
        const early = rate === undefined ? 0 : began + ((done * unit) / rate) * 1000 - performance.now();
        if (early > 0) await rest(early, signal);
      }
      if (isHole && inHole < longestHole) continue;
      const end = isHole ? index + 1 : index;
      if (end > start) await this.#punch(start, end, options);
      [start, inHole] = [index + 1, 0];
    }
    if (start < this.#units.length) await this.#punch(start, this.#units.length, options);
  }

  [Symbol.dispose](): void {
    closeSync(this.#fd);
  }

  #count(kind: number): number {
    return this.#units.reduce((count, each) => count + Number(each === kind), 0);
  }

  async #isZero(index: number): Promise<boolean> {
    const { bytesRead } = await promisify(read)(this.#fd, this.#buffer, 0, unit, index * unit);
    return bytesRead === unit && this.#buffer.equals(zeros);
  }

  async #punch(first: number, end: number, { inherit, signal }: MergeOptions): Promise<void> {
    const { run } = await import('../../src/commands/run.ts');
    // By the descriptor, because a snapshot can give the name to another file.
    const args = ['-p', '-o', String(first * unit), '-l', String((end - first) * unit), '/proc/self/fd/3'];
    await run('fallocate', args, { inherit: [this.#fd, ...inherit], signal, timeout: 600_000 });
  }
}
