/** Detects whether images have changed since they were imported. */
import { createHash, hash } from 'node:crypto';
import { createReadStream, existsSync, statSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { PluginError } from '../../src/smapi/errors.ts';
import { type ForeignImage, filesOf } from './drivers/image.ts';

/** Milliseconds within which two writes can get the same timestamp: on filesystems with whole seconds, and on others. */
const coarse = 2_000;
const fine = 20;

/** Reads the states of images, each once. */
export class SourceStates {
  readonly #states = new Map<string, { readonly image: ForeignImage; readonly state: Promise<string> }>();

  /**
   * Returns a text that changes with each write to one of the images. For files, it depends on their timestamps. LVM has no
   * timestamps, so all data of a logical volume is read.
   *
   * @param chain from an image to its root.
   * @throws the filesystem's errors.
   */
  async read(chain: readonly ForeignImage[]): Promise<string> {
    const states: string[] = [];
    for (const image of chain) {
      const state = this.#states.get(image.file)?.state ?? readState(image);
      this.#states.set(image.file, { image, state });
      states.push(await state);
    }
    return hash('sha256', states.join('\n'));
  }

  /** @throws PluginError `SourceChanged` if a file was written since its state was read. */
  async requireUnchanged(): Promise<void> {
    for (const [file, { image, state }] of this.#states) {
      const isThere = filesOf(image).every((each) => existsSync(each));
      if (isThere && (statSync(file).isBlockDevice() || (await state) === stateOfFiles(image))) continue;
      throw new PluginError(
        'SourceChanged',
        `The image ${file} was written or removed since this command began. Shut down its VM, and repeat the command.`,
      );
    }
  }
}

/** Waits until the next write to any of the images would get a new timestamp. */
export async function waitForNewTimestamps(images: readonly ForeignImage[]): Promise<void> {
  const waits = images.flatMap(filesOf).map((file) => {
    const { mtimeMs } = statSync(file, { throwIfNoEntry: false }) ?? { mtimeMs: 0 };
    const step = mtimeMs % 1_000 === 0 ? coarse : fine;
    return Math.min(step, mtimeMs + step - Date.now());
  });
  const wait = Math.max(0, ...waits);
  if (wait > 0) await sleep(wait);
}

/** Returns a text that changes when a file of an image is written. */
export function stateOfFiles(image: Pick<ForeignImage, 'file' | 'extents'>): string {
  return filesOf(image).map(stateOfFile).join(' ');
}

function stateOfFile(file: string): string {
  const { size, mtimeNs } = statSync(file, { bigint: true });
  return `${size} ${mtimeNs}`;
}

async function readState(image: ForeignImage): Promise<string> {
  const { file, state } = image;
  if (state !== undefined) return state;
  if (!statSync(file).isBlockDevice()) return stateOfFiles(image);
  const content = createHash('sha256');
  for await (const part of createReadStream(file, { highWaterMark: 1 << 20 })) content.update(part as Buffer);
  return content.digest('hex');
}
