/** The blocks of an empty LUN that a validation writes to. Each path has one. */
import { randomBytes } from 'node:crypto';
import { readBlocks, writeBlocks } from '../../cluster/reservations/commands.ts';
import type { TestedPath } from './tester.ts';

/** Behind the places at which programs recognise the content of a LUN. */
const start = 1 << 20;
export const length = 4096;

export class TestArea {
  readonly blockSize: number;
  /** The paths that take reads and writes. */
  readonly paths: readonly TestedPath[];
  /** The first content of each block that was written. */
  readonly #originals = new Map<TestedPath, Uint8Array>();

  constructor(paths: readonly TestedPath[], blockSize: number) {
    this.paths = paths.filter(({ isStandby }) => !isStandby);
    this.blockSize = blockSize;
  }

  /** In bytes. */
  offsetOf(owner: TestedPath): number {
    return start + this.paths.indexOf(owner) * length;
  }

  async read(owner: TestedPath, by = owner): Promise<Buffer> {
    return Buffer.from(await readBlocks(by.path, this.blockSize, this.offsetOf(owner), length));
  }

  /** Writes new random bytes by a path. Returns undefined if the array refuses the host. */
  async write(owner: TestedPath): Promise<Buffer | undefined> {
    if (!this.#originals.has(owner)) this.#originals.set(owner, await this.read(owner));
    const bytes = randomBytes(length);
    return (await this.#put(owner, bytes)) ? bytes : undefined;
  }

  /** Writes the first content back. */
  async restore(): Promise<void> {
    for (const [owner, bytes] of this.#originals) {
      if (!(await this.#put(owner, bytes)))
        throw new Error(`The array refuses to restore a block of the LUN (${owner.name}).`);
    }
  }

  async #put(owner: TestedPath, bytes: Uint8Array): Promise<boolean> {
    const outcome = await writeBlocks(owner.path, this.blockSize, this.offsetOf(owner), bytes, {
      isDurable: false,
    });
    if (outcome === 'full') throw new Error('The pool of the array has no space for a write to the LUN.');
    return outcome === 'done';
  }
}
