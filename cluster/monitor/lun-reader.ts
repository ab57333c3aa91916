/** Reads the registrations and the slots of one LUN, and notices a path that leads to another LUN. */
import { byFastestPath } from '../reservations/any-path.ts';
import { askBlockSize, askPersistence } from '../reservations/commands.ts';
import { isNoted } from '../reservations/fence-notes.ts';
import { type Key, type LunPath, readRegistrations } from '../reservations/index.ts';
import { isReplaced, requireSameLun } from '../reservations/lun-identity.ts';
import { readSlots } from '../witness/slot-area.ts';
import type { Reading } from '../witness/view.ts';

export interface Answers extends Reading {
  /** The path that has answered first. It has just proven its id. */
  readonly path: LunPath;
  readonly blockSize: number;
  /** Set if the reader was thorough. */
  readonly rare?: { readonly isNoted: boolean; readonly isPersistent: boolean };
}

export class LunReader {
  /** Describes the first path that led to another LUN. Stays set, because the filesystem may have used that path. */
  replacement: string | undefined;
  /** The names of the paths that have not answered their last request yet. */
  readonly #asked = new Set<string>();
  #last: Answers | undefined;

  /** The path that has answered last. */
  get fastest(): LunPath | undefined {
    return this.#last?.path;
  }

  /**
   * Reads by the fastest path. Asks the other paths for their ids afterwards, without waiting, because a dead path must not delay a
   * heartbeat.
   *
   * @param isThorough whether to read the fence notes and the persistence, too. That also happens if the key is missing.
   * @param onReplaced is called as soon as a path has answered with another id.
   * @throws PluginError `LunReplaced`; as {@link readRegistrations}.
   */
  async read(
    paths: readonly LunPath[],
    own: Key,
    isThorough: boolean,
    onReplaced: (sentence: string) => void,
  ): Promise<Answers> {
    const [began, last, untried] = [performance.now(), this.#last, new Set(paths)];
    const identify = (path: LunPath): Promise<void> =>
      requireSameLun(path).catch((error: unknown) => {
        if (isReplaced(error)) {
          this.replacement ??= error.message;
          onReplaced(this.replacement);
        }
        throw error;
      });
    this.#last = await byFastestPath(withFirst(paths, last?.path), async (path) => {
      untried.delete(path);
      await identify(path);
      const found = await readRegistrations([path], own);
      const blockSize = last?.blockSize ?? (await askBlockSize(path));
      const places = await readSlots(path, blockSize);
      const answers = { path, began, found, blockSize, places };
      if (!isThorough && last !== undefined && found.own > 0) return { ...answers, ended: performance.now() };
      const rare = { isNoted: await isNoted(path, own), isPersistent: await askPersistence(path) };
      return { ...answers, rare, ended: performance.now() };
    });
    for (const path of untried) {
      if (!path.isInUse || this.#asked.has(path.name)) continue;
      this.#asked.add(path.name);
      void identify(path)
        .catch(() => {})
        .finally(() => this.#asked.delete(path.name));
    }
    return this.#last;
  }
}

export function withFirst(paths: readonly LunPath[], first: LunPath | undefined): readonly LunPath[] {
  return paths.toSorted((a, b) => Number(b.name === first?.name) - Number(a.name === first?.name));
}

/** Whether a path leads to the LUN again, and no path in use leads to another one. */
export async function isMappedAgain(paths: readonly LunPath[]): Promise<boolean> {
  const results = await Promise.allSettled(paths.map(requireSameLun));
  return (
    results.some(({ status }) => status === 'fulfilled') &&
    !results.some((result) => result.status === 'rejected' && isReplaced(result.reason))
  );
}
