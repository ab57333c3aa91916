import { SourceMap } from 'node:module';
import { relative, resolve } from 'node:path';
import type { LineTable } from '../src/smapi/backtrace.ts';

/**
 * Reduces the source map of a bundle to its lines. A call would take longer to read the whole map than for its work.
 *
 * @param folder of the bundle.
 * @param root of the sources.
 */
export function formLineTable(bundle: string, sourceMap: string, folder: string, root: string): LineTable {
  const map = new SourceMap(JSON.parse(sourceMap));
  const runs: [start: number, file: number, line: number][] = [];
  const files = new Map<string, number>();
  for (const [index, text] of bundle.split('\n').entries()) {
    const entry = map.findEntry(index, text.length - text.trimStart().length);
    if (!('originalSource' in entry)) continue;
    const file = files.get(entry.originalSource) ?? files.size;
    files.set(entry.originalSource, file);
    const [start = 0, lastFile, line = 0] = runs.at(-1) ?? [];
    if (file !== lastFile || entry.originalLine + 1 !== line + index + 1 - start)
      runs.push([index + 1, file, entry.originalLine + 1]);
  }
  return { files: [...files.keys()].map((file) => relative(root, resolve(folder, file))), runs: runs.flat() };
}
