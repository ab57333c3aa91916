/** The list of errors at the end of docs/troubleshooting.md. `node packaging/error-list.ts` writes it. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ErrorGroup } from '../src/error-table/entry.ts';
import { errorTable } from '../src/error-table/index.ts';

export const page = join(import.meta.dirname, '../docs/troubleshooting.md');
const mark = '<!-- make docs writes the rest of this page from src/error-table. -->\n';

/** Replaces the list in the text of the page. */
export function withErrorList(text: string): string {
  const tables = Object.entries<ErrorGroup>(errorTable).flatMap(([title, group]) => [
    ...['', `### ${title}`, '', '| error | cause | fix |', '| --- | --- | --- |'],
    ...Object.entries(group).map(
      ([kind, { code, cause, fix }]) =>
        `| \`${kind}\`${code === undefined ? '' : ` (\`${code}\`)`} | ${cause} | ${fix} |`,
    ),
  ]);
  return `${text.split(mark)[0]}${mark}${tables.join('\n')}\n`;
}

if (import.meta.main) writeFileSync(page, withErrorList(readFileSync(page, 'utf8')));
