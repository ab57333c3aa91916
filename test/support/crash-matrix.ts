import { it } from 'vitest';
import { long } from './long.ts';

/** What `make test` tries less of than `make test-all`. */
interface Extent {
  readonly isLong: boolean;
}

interface Options {
  /** If several matrices have the same points, `make test` tries other points in each. This is number `index` of `of`. */
  readonly index?: number;
  readonly of?: number;
  /** Whether the test does more in `make test-all`, which then repeats the entries of `make test`. */
  readonly hasExtent?: boolean;
}

/** `make test` tries one in so many crash points. */
const stride = 3;

/**
 * As `it.each`, for a matrix of crashes. `make test` tries some crash points, each in one of its combinations, which take turns.
 * `make test-all` tries all the rest.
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
    const turn = (index - own) / (of * stride);
    return Number.isInteger(turn) ? [entries[turn % entries.length] as T] : [];
  });
  const rest = matrix.filter((entry) => hasExtent || !chosen.includes(entry));
  return (name, work) => {
    it.each(chosen)(name, (entry) => work(entry, { isLong: false }));
    it.each(rest)(name, { ...long, timeout: 300_000 }, (entry) => work(entry, { isLong: true }));
  };
}
