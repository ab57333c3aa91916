/**
 * Rows of merges. A merge writes the only child of an image into this image, its parent. Meanwhile, the parent may
 * hold parts of both. Only the child reads the parent, and the child's own data hides the merged parts.
 */
import type { CatalogReader, CatalogWriter } from './locked.ts';

/** The uuids of the two images of a merge. */
export interface Merge {
  readonly parent: string;
  readonly child: string;
}

/** Records that a merge has started. Safe to repeat. */
export function addMerge(database: CatalogWriter, { parent, child }: Merge): void {
  database.prepare('INSERT OR REPLACE INTO merges (parent, child) VALUES (?, ?)').run(parent, child);
}

/** Whether a merge of these images has started, and not ended. */
export function hasMerge(database: CatalogReader, { parent, child }: Merge): boolean {
  const statement = database.prepare('SELECT 1 FROM merges WHERE parent = ? AND child = ?');
  return statement.get(parent, child) !== undefined;
}

/** Lists the uuids of the parents of all merges that have started, and not ended. */
export function listMergeParents(database: CatalogReader): readonly string[] {
  return database
    .prepare('SELECT parent FROM merges')
    .all()
    .map(({ parent }) => String(parent));
}

/**
 * Records that the parent's file starts to replace the child's file. Files and rows disagree until
 * {@link removeMerge}.
 */
export function markSwitching(database: CatalogWriter, { parent }: Merge): void {
  database.prepare('UPDATE merges SET switching = 1 WHERE parent = ?').run(parent);
}

/** Lists the merges whose parent's file is replacing the child's file. */
export function listSwitching(database: CatalogReader): readonly Merge[] {
  return database.prepare('SELECT parent, child FROM merges WHERE switching = 1').all() as unknown as Merge[];
}

/** Continues a merge with another image, which has the former content of the child. */
export function moveMerge(database: CatalogWriter, child: string, to: string): void {
  database.prepare('UPDATE merges SET child = ? WHERE child = ?').run(to, child);
}

/** Cancels the replacement of the child's file. */
export function unmarkSwitching(database: CatalogWriter, { parent }: Merge): void {
  database.prepare('UPDATE merges SET switching = 0 WHERE parent = ?').run(parent);
}

/** Records that a merge has ended. */
export function removeMerge(database: CatalogWriter, { parent }: Merge): void {
  database.prepare('DELETE FROM merges WHERE parent = ?').run(parent);
}
