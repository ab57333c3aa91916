import type { JsonObject } from '../../src/smapi/json.ts';
import { readSrsArguments } from '../sr/arguments.ts';
import { formatTable } from '../text/table.ts';
import type { Terminal } from '../text/terminal.ts';
import { columns, headingOf, listEach, rowOf } from './contents.ts';
import { type Entry, inOrder } from './form-trees.ts';

/** `gfs2-sr volume ls` */
export async function ls(args: readonly string[], terminal: Terminal): Promise<void> {
  const { srs, flags } = readSrsArguments(args, ['json']);
  await listEach(srs, terminal, (listed) => {
    const { print, printJson, paint } = terminal;
    if (flags.has('json')) {
      printJson(listed.flatMap(({ sr, trees }) => list(trees).map((entry) => toJson(sr.uuid, entry))));
      return;
    }
    for (const [index, { sr, trees }] of listed.entries()) {
      if (index > 0) print('');
      if (srs.length > 1) print(paint(headingOf(sr), 'title'));
      const rows = list(trees).map((entry) => rowOf(entry));
      if (rows.length === 0) print('There are no volumes.');
      else for (const line of formatTable(columns, rows, terminal)) print(line);
    }
  });
}

/** All volumes sorted by name, without bases. */
function list(trees: readonly Entry[]): readonly Entry[] {
  const all = (entries: readonly Entry[]): readonly Entry[] =>
    entries.flatMap((entry) => [entry, ...all(entry.children)]);
  return all(trees)
    .filter(({ kind }) => kind !== 'base')
    .toSorted(inOrder);
}

function toJson(sr: string, { uuid, name, kind, takenAt, size, ownSpace, here }: Entry): JsonObject {
  return { sr, uuid, name, kind, takenAt: takenAt ?? null, size, ownSpace, here: here ?? null };
}
