/** The places in the sources at which an error was thrown. */
import { readFileSync } from 'node:fs';

/** Begins the last line of a built file, which has its table. */
export const lineTableMark = '\n// lines: ';

/** The sources of the lines of a built file. */
export interface LineTable {
  /** Relative to the project's root. */
  readonly files: readonly string[];
  /** Three numbers for each run of consecutive lines: its first line in the bundle, the index of its file, and its first line there. */
  readonly runs: readonly number[];
}

export interface Frame {
  readonly file: string;
  readonly line: number;
}

/** By bundle. A call that succeeds needs them too, once for each of its deadlines. */
const tables = new Map<string, LineTable | undefined>();

/** Lists the frames of an error, the innermost first. A frame without a table keeps its place in the bundle. */
export function listFrames(error: unknown): readonly Frame[] {
  if (!(error instanceof Error) || error.stack === undefined) return [];
  const frames = [...error.stack.matchAll(/^\s+at (?:.*? \()?(?:async )?(.+?):(\d+):\d+\)?$/gm)].map(
    ([, file = '', line]) => ({ file, line: Number(line) }),
  );
  for (const { file } of frames) if (!tables.has(file)) tables.set(file, readTable(file));
  return frames.map((frame) => findSource(tables.get(frame.file), frame.line) ?? frame);
}

function readTable(bundle: string): LineTable | undefined {
  if (!bundle.endsWith('.cjs')) return undefined;
  try {
    return JSON.parse(readFileSync(bundle, 'utf8').split(lineTableMark).at(-1) ?? '') as LineTable;
  } catch {
    // The error itself matters more than its place.
    return undefined;
  }
}

function findSource(table: LineTable | undefined, line: number): Frame | undefined {
  if (table === undefined) return undefined;
  const at = table.runs.findLastIndex((start, index) => index % 3 === 0 && start <= line);
  const [start = 0, index = -1, first = 0] = at < 0 ? [] : table.runs.slice(at, at + 3);
  const file = table.files[index];
  return file === undefined ? undefined : { file, line: first + line - start };
}
