/** The common steps of merges with and without a running disk. */
import { syncFile } from '../../src/atomic-file.ts';
import type { AttachedSr } from '../attached/attached.ts';
import { countChanges } from '../catalog/change-count.ts';
import { inTransaction } from '../catalog/database.ts';
import { isLockTimeout } from '../catalog/errors.ts';
import type { Image } from '../catalog/images.ts';
import type { CatalogWriter } from '../catalog/locked.ts';
import type { MergeImages } from '../catalog/mergeable.ts';
import { addMerge } from '../catalog/merges.ts';
import { beforeMerge } from '../cbt/index.ts';
import { writeMergedAttribute, writeVolumeAttribute } from '../images/attributes.ts';
import { catalogFile, imageFile } from '../layout/sr-folder.ts';
import { changeCatalog } from '../store/catalog.ts';

/** Options of a merge. */
export interface MergeOptions {
  /** Stops the merge. The images stay intact, and a later merge continues it. */
  readonly signal: AbortSignal;
  /** The maximum rate in bytes per second. Undefined for no limit. */
  readonly rate: number | undefined;
  /** Receives the progress, from 0 to 1, and an estimate of the bytes that are copied. */
  readonly onProgress: (progress: number, bytes?: number) => void;
}

/**
 * The outcome of a merge:
 *
 * - `busy`: a disk or a call on any host uses one of the images.
 * - `gone`: the images cannot be merged any more.
 * - `no-space`: the storage has too little space for the data that only the child holds.
 * - `gave-way`: another process needed the images before the merge was complete.
 */
export type MergeOutcome = 'merged' | 'busy' | 'gone' | 'no-space' | 'gave-way';

/** Milliseconds for each attempt to lock the catalog. */
const catalogTimeout = 500;

/** Records the start of a merge. */
export async function recordMerge(
  database: CatalogWriter,
  folder: string,
  { parent, child }: MergeImages,
): Promise<void> {
  const recordChanges = await beforeMerge(database, folder, parent, child);
  inTransaction(database, () => {
    addMerge(database, { parent: parent.uuid, child: child.uuid });
    recordChanges();
  });
}

/**
 * Marks the parent's file as the target of a merge, durably. Otherwise, a repair from older rows would mistake its
 * content for the former one.
 */
export function markMerging(folder: string, parent: Image): void {
  const file = imageFile(folder, parent);
  writeVolumeAttribute(file, 'merging');
  writeMergedAttribute(file, parent.uuid, countChanges(catalogFile(folder)) ?? 0);
  syncFile(file);
}

/**
 * Changes the catalog, and retries until its lock is free or `signal` aborts. The signal aborts if another process
 * needs the images, because this process may hold the lock of the catalog.
 *
 * @throws the signal's reason; as changeCatalog.
 */
export async function changeCatalogUnlessAborted<T>(
  sr: AttachedSr,
  signal: AbortSignal,
  change: (database: CatalogWriter) => Promise<T> | T,
): Promise<T> {
  for (;;) {
    try {
      return await changeCatalog(sr, ({ database }) => change(database), { timeout: catalogTimeout });
    } catch (error) {
      if (!isLockTimeout(error)) throw error;
      signal.throwIfAborted();
    }
  }
}
