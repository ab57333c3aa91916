/** Reads the registrations of one LUN, and notices a path that leads to another LUN. */
import { byAnyPath } from '../reservations/any-path.ts';
import { type Key, type LunPath, type Registrations, readRegistrations } from '../reservations/index.ts';
import { isReplaced, requireSameLun } from '../reservations/lun-identity.ts';

export class LunReader {
  /** Describes the first path that led to another LUN. Stays set, because the filesystem may have used that path. */
  replacement: string | undefined;
  /** The names of the paths that have not answered their last request yet. */
  readonly #asked = new Set<string>();

  /**
   * Reads by the first path that answers. Asks the other paths for their ids afterwards, without waiting, because a dead path
   * must not delay a fence.
   *
   * @param onReplaced is called as soon as a path has answered with another id.
   * @throws PluginError `LunReplaced`; as {@link readRegistrations}.
   */
  async read(paths: readonly LunPath[], own: Key, onReplaced: () => void): Promise<Registrations> {
    const untried = new Set(paths);
    const identify = (path: LunPath): Promise<void> =>
      requireSameLun(path).catch((error: unknown) => {
        if (isReplaced(error)) {
          this.replacement ??= error.message;
          onReplaced();
        }
        throw error;
      });
    const found = await byAnyPath(paths, async (path) => {
      untried.delete(path);
      await identify(path);
      return await readRegistrations([path], own);
    });
    for (const path of untried) {
      if (!path.isInUse || this.#asked.has(path.name)) continue;
      this.#asked.add(path.name);
      void identify(path)
        .catch(() => {})
        .finally(() => this.#asked.delete(path.name));
    }
    return found;
  }
}

/** Whether a path leads to the LUN again, and no path in use leads to another one. */
export async function isMappedAgain(paths: readonly LunPath[]): Promise<boolean> {
  const results = await Promise.allSettled(paths.map(requireSameLun));
  return (
    results.some(({ status }) => status === 'fulfilled') &&
    !results.some((result) => result.status === 'rejected' && isReplaced(result.reason))
  );
}
