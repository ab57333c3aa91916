import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { page, withErrorList } from '../../packaging/error-list.ts';
import { errorTable } from '../../src/error-table/index.ts';

const root = join(import.meta.dirname, '../..');
const kinds = Object.values(errorTable).flatMap((group) => Object.keys(group));

it('the docs have the current list of errors', () => {
  const text = readFileSync(page, 'utf8');
  expect(text, 'run make docs').toBe(withErrorList(text));
});

it('each kind is declared once, and the product uses it', () => {
  const sources = globSync(
    ['{src,scsi,formats,volume,datapath,cluster,cli,plugins}/**/*.{ts,cc}', 'packaging/launcher'],
    { cwd: root },
  )
    .filter((file) => !/\.test\.ts$|error-table/.test(file))
    .map((file) => readFileSync(join(root, file), 'utf8'))
    .join('\n');
  const quoted = new Set(sources.match(/(?<=['"])\w+(?=['"])/g));
  expect(kinds.filter((kind, index) => kinds.indexOf(kind) < index || !quoted.has(kind))).toEqual([]);
});
