import type { JsonObject } from '../../src/smapi/json.ts';
import { readSrsArguments } from '../sr/arguments.ts';
import { formatTable } from '../text/table.ts';
import type { Terminal } from '../text/terminal.ts';
import { columns, headingOf, listEach, type Row, rowOf } from './contents.ts';
import type { Entry } from './form-trees.ts';

/** `gfs2-sr volume tree` */
export async function tree(args: readonly string[], terminal: Terminal): Promise<void> {
  const { srs, flags } = readSrsArguments(args, ['json']);
  await listEach(srs, terminal, (listed) => {
    const { print, printJson, paint } = terminal;
    if (flags.has('json')) {
      printJson(
        listed.map(({ sr, trees }) => ({ uuid: sr.uuid, name: sr.name, volumes: trees.map(toJson) })),
      );
      return;
    }
    for (const [index, { sr, trees }] of listed.entries()) {
      if (index > 0) print('');
      if (srs.length > 1) print(paint(headingOf(sr), 'title'));
      const rows = trees.flatMap((entry) => draw(entry));
      if (rows.length === 0) print('There are no volumes.');
      else for (const line of formatTable(columns, rows, terminal)) print(line);
    }
  });
}

/**
 * Draws an entry and its children.
 *
 * @param branch the characters before its name.
 * @param trunk the characters before the names of its children.
 * @param disk the name of its parent.
 */
function draw(entry: Entry, branch = '', trunk = '', disk?: string): readonly Row[] {
  const { name, children, toMerge } = entry;
  const own = rowOf(entry, disk);
  const merge = toMerge.images === 0 ? [] : [rowOfMerge(toMerge)];
  return [
    { ...own, name: `${branch}${own.name}` },
    ...merge.map((row) => ({ ...row, name: `${trunk}${children.length === 0 ? '└─' : '├─'} ${row.name}` })),
    ...children.flatMap((child, index) =>
      index === children.length - 1
        ? draw(child, `${trunk}└─ `, `${trunk}   `, name)
        : draw(child, `${trunk}├─ `, `${trunk}│  `, name),
    ),
  ];
}

function rowOfMerge({ images, space }: Entry['toMerge']): Row {
  const name = `(${images === 1 ? '1 image' : `${images} images`} to merge)`;
  return { name, kind: 'garbage', size: undefined, ownSpace: space, here: undefined, uuid: '' };
}

function toJson({ toMerge, children, here, takenAt, ...entry }: Entry): JsonObject {
  return {
    ...entry,
    takenAt: takenAt ?? null,
    here: here ?? null,
    toMerge: { ...toMerge },
    children: children.map(toJson),
  };
}
