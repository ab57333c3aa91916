/** Suggests a known word for an unknown one. */

/** The maximum number of different letters. Case, `-` and `_` do not count. */
const maxEdits = 2;

/** Finds the known word that is nearest to a typed one; undefined if none is near. */
export function nearest(typed: string, known: readonly string[], edits = maxEdits): string | undefined {
  const plain = (word: string): string => word.toLowerCase().replaceAll(/[-_]/g, '');
  // The length comes first, because the distance to a long text takes seconds.
  const given = plain(typed);
  const [found] = known
    .filter((word) => Math.abs(plain(word).length - given.length) <= edits)
    .map((word) => ({ word, distance: editDistance(given, plain(word)) }))
    .sort((a, b) => a.distance - b.distance);
  return found !== undefined && found.distance <= Math.min(edits, typed.length / 2) ? found.word : undefined;
}

/** The number of letters to add, remove, replace or swap with the next one, to turn one text into another. */
function editDistance(from: string, to: string): number {
  const rows = [Array.from({ length: to.length + 1 }, (_, column) => column)];
  for (let row = 1; row <= from.length; row += 1) {
    const [last, beforeLast] = [rows[row - 1] ?? [], rows[row - 2] ?? []];
    const current = [row];
    for (let column = 1; column <= to.length; column += 1) {
      const isSame = from[row - 1] === to[column - 1];
      const isExchanged = from[row - 1] === to[column - 2] && from[row - 2] === to[column - 1];
      current[column] = Math.min(
        (last[column] ?? 0) + 1,
        (current[column - 1] ?? 0) + 1,
        (last[column - 1] ?? 0) + (isSame ? 0 : 1),
        isExchanged ? (beforeLast[column - 2] ?? 0) + 1 : Number.POSITIVE_INFINITY,
      );
    }
    rows.push(current);
  }
  return rows[from.length]?.[to.length] ?? 0;
}
