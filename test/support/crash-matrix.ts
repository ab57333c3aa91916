import { it } from 'vitest';
import { long } from './long.ts';

/** What `make test` tries less of than `make test-all`. */
interface Extent {
  readonly isLong: boolean;
}

interface Options {
  /** If several matrices have the same points, `make test` tries each point in one of them. This is number `index` of `of`. */
  readonly index?: number;
  readonly of?: number;
  /** Whether the test does more in `make test-all`, which then repeats the entries of `make test`. */
  readonly hasExtent?: boolean;
}

/**
 * As `it.each`, for a matrix of crashes. `make test` tries each crash point in one of its combinations, which take turns.
 * `make test-all` tries the other combinations.
 *
 * @param pointOf names an entry's crash point.
 */
export function eachPoint<T>(
  matrix: readonly T[],
  pointOf: (entry: T) => string,
  { index: own = 0, of = 1, hasExtent = false }: Options = {},
): (name: string, work: (entry: T, extent: Extent) => Promise<void>) => void {
  const points = [...new Set(matrix.map(pointOf))];
  const chosen = points.flatMap((point, index) => {
    const entries = matrix.filter((entry) => pointOf(entry) === point);
    return index % of === own ? [entries[Math.floor(index / of) % entries.length] as T] : [];
  });
  const rest = matrix.filter((entry) => hasExtent || !chosen.includes(entry));
  return (name, work) => {
    it.each(chosen)(name, (entry) => work(entry, { isLong: false }));
    it.each(rest)(name, { ...long, timeout: 300_000 }, (entry) => work(entry, { isLong: true }));
  };
}
