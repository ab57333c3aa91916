/** Digests of the data in image files. They tell a write from a new timestamp, such as that of touch or of a copy. */
import { createHash, hash } from 'node:crypto';
import { statSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { eachExtent } from '../tools/allocation-map.ts';
import { type ForeignImage, filesOf } from './drivers/image.ts';
import { fileNode } from './drivers/nodes.ts';

const blockSize = 1 << 20;

/** Reads the digests of images, each once. */
export class SourceDigests {
  readonly #digests = new Map<string, Promise<string>>();

  /**
   * @param chain from an image to its root.
   * @returns undefined for logical volumes, because their state is a digest already; see SourceStates.
   * @throws the filesystem's errors; as eachExtent.
   */
  async read(chain: readonly ForeignImage[], signal?: AbortSignal): Promise<string | undefined> {
    if (chain.some(({ file }) => statSync(file).isBlockDevice())) return undefined;
    const digests: string[] = [];
    for (const file of chain.flatMap(filesOf)) {
      const digest = this.#digests.get(file) ?? digestFile(file, signal);
      this.#digests.set(file, digest);
      digests.push(await digest);
    }
    return hash('sha256', digests.join('\n'));
  }
}

/** Skips blocks of zeros, so that holes cost no time, and a copy without holes has the same digest. */
async function digestFile(file: string, signal: AbortSignal | undefined): Promise<string> {
  await using opened = await open(file);
  const { size } = await opened.stat();
  const [block, zeros] = [Buffer.alloc(blockSize), Buffer.alloc(blockSize)];
  // SHA-1 is twice as fast as SHA-256 on older processors, and the digest only has to detect accidents.
  const digest = createHash('sha1').update(`${size}\n`);
  for (const index of await listDataBlocks(file, size, signal)) {
    signal?.throwIfAborted();
    const { bytesRead } = await opened.read(block, 0, blockSize, index * blockSize);
    const data = block.subarray(0, bytesRead);
    if (!data.equals(zeros.subarray(0, bytesRead))) digest.update(`${index}\n`).update(data);
  }
  return digest.digest('hex');
}

/** Files below this size are read whole, because that is faster than the start of a tool. */
const smallFile = 16 * blockSize;

async function listDataBlocks(
  file: string,
  size: number,
  signal: AbortSignal | undefined,
): Promise<Iterable<number>> {
  const hasData = new Uint8Array(Math.ceil(size / blockSize));
  if (size < smallFile) return hasData.keys();
  await eachExtent(
    { driver: 'raw', file: fileNode(file) },
    file,
    size,
    ({ start, length, data }) => {
      if (data) hasData.fill(1, Math.floor(start / blockSize), Math.ceil((start + length) / blockSize));
    },
    signal,
  );
  return hasData.keys().filter((index) => hasData[index] === 1);
}
