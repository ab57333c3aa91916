/** Access to an SR's catalog under its lock; see docs/internals/sr-format.md. */
import { hasLockFolders } from '../../formats/locks/index.ts';
import type { LockMode } from '../../src/locks/flock.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { countChanges } from '../catalog/change-count.ts';
import {
  hasHotJournal,
  inTransaction,
  type OpenCatalog,
  onFirstChange,
  openCatalog,
} from '../catalog/database.ts';
import { toStorageError } from '../catalog/errors.ts';
import { hasIntents } from '../catalog/intents.ts';
import type { CatalogLock, CatalogReader, CatalogWriter } from '../catalog/locked.ts';
import { schemaVersion } from '../catalog/schema.ts';
import { readSr, type SrIdentity, type SrPlace, type SrRow } from '../catalog/sr.ts';
import { isReadOnly, updateFormat } from '../catalog/sr-formats.ts';
import { catalogFile, locksFolder } from '../layout/sr-folder.ts';
import { backUpWhenDue } from './backup-due.ts';
import { recordChange, refuseOlder } from './generation.ts';
import { lockCatalog } from './lock.ts';
import { copyInLatestFormat, openToChange, openToRead } from './open.ts';

/**
 * An open catalog with the row of its SR. For an SR of an earlier format, `database` is a copy in the latest format.
 */
export interface Catalog<Database extends CatalogReader = CatalogReader>
  extends SrRow,
    OpenCatalog<Database> {}

/** Options for opening a catalog. */
export interface CatalogOptions {
  /** Accept an SR that is being destroyed. */
  readonly evenDestroying?: boolean;
  /** Milliseconds to wait for the lock. */
  readonly timeout?: number;
  /** Accept an SR of an earlier format. Changes are lost then, because they go to a copy. */
  readonly evenOutdated?: boolean;
}

/**
 * Reads an SR's catalog under its shared lock.
 *
 * @throws PluginError `SRUnreachable`, `CatalogDamaged`, `CatalogTooNew`, `SRBeingDestroyed`, `LockTimeout`.
 */
export async function readCatalog<T>(
  place: SrPlace,
  read: (catalog: Catalog) => T | Promise<T>,
  options: CatalogOptions = {},
): Promise<T> {
  const checkAndRead = (catalog: Catalog): T | Promise<T> => {
    check(place, catalog, options);
    return read(catalog);
  };
  const answer = await readUnlessRecoveryNeeded(place, checkAndRead, { timeout: options.timeout });
  if (answer !== undefined) return answer.value;
  return await changeCatalog(place, read, { ...options, evenOutdated: true });
}

/**
 * Changes an SR's catalog under its exclusive lock. Incomplete changes of dead processes are recovered first. A
 * backup follows if one is due.
 *
 * @throws PluginError `SROutdated`; as {@link readCatalog}.
 */
export async function changeCatalog<T>(
  place: SrPlace,
  change: (catalog: Catalog<CatalogWriter>) => T | Promise<T>,
  options: CatalogOptions = {},
): Promise<T> {
  const { path } = place;
  return await withLock(
    place,
    'exclusive',
    async (lock) => {
      const before = countChanges(catalogFile(path));
      const answer = await withWritable(
        lock,
        place.uuid,
        async (catalog) => {
          check(place, catalog, options);
          if (!isReadOnly(catalog.format) && hasIntents(catalog.database, 'any')) {
            const { recoverIntents } = await import('./recover.ts');
            await recoverIntents(catalog.database, path);
          }
          return await change(catalog);
        },
        options.evenOutdated,
      );
      const changes = recordChange(lock, before);
      if (changes !== undefined) await backUpWhenDue(lock, place.uuid, before ?? changes, changes);
      return answer;
    },
    options.timeout,
  );
}

/**
 * Upgrades an SR to the latest format, under the exclusive lock of its catalog. Earlier plugins refuse the SR from
 * then on. The next call completes the upgrade.
 *
 * @param requireReady gets a copy of the catalog, and throws if the SR cannot be upgraded now.
 * @throws errors of `requireReady`; as {@link readCatalog}.
 */
export async function upgradeCatalog(
  place: SrPlace,
  requireReady: (catalog: Catalog<CatalogWriter>) => Promise<void>,
): Promise<void> {
  await withLock(place, 'exclusive', async (lock) => {
    const { database, format } = openCatalog(lock, place.uuid);
    try {
      if (format === schemaVersion) return;
      const copy = copyInLatestFormat(database);
      try {
        const catalog = describe({ database: copy, format });
        check(place, catalog, { evenDestroying: true });
        await requireReady(catalog);
      } finally {
        copy.close();
      }
      onFirstChange(database, () => recordChange(lock));
      inTransaction(database, () => updateFormat(database));
    } finally {
      database.close();
    }
  });
}

/**
 * Returns the identity and format of the SR in a folder.
 *
 * @throws as {@link readCatalog}.
 */
export async function identifySr(path: string): Promise<SrIdentity & Pick<Catalog, 'format'>> {
  const read = ({ identity, format }: Catalog) => ({ ...identity, format });
  const answer = await readUnlessRecoveryNeeded({ path }, read, { requiresClean: false });
  if (answer !== undefined) return answer.value;
  return await withLock({ path }, 'exclusive', (lock) => withWritable(lock, undefined, read, true));
}

/** Returns undefined if the catalog needs recovery, because that requires the exclusive lock. */
async function readUnlessRecoveryNeeded<T>(
  place: FoundPlace,
  read: (catalog: Catalog) => T | Promise<T>,
  { requiresClean = true, timeout }: { requiresClean?: boolean; timeout?: number | undefined },
): Promise<{ value: T } | undefined> {
  const { path } = place;
  const readIfClean = async (lock: CatalogLock<'shared'>): Promise<{ value: T } | undefined> => {
    // Several readers may hold the lock, so none of them may roll back the change of a dead writer.
    if (hasHotJournal(path)) return undefined;
    const opened = openToRead(lock, place.uuid);
    try {
      if (requiresClean && !isClean(opened, path)) return undefined;
      return { value: await read(describe(opened)) };
    } finally {
      opened.database.close();
    }
  };
  return await withLock(place, 'shared', readIfClean, timeout);
}

/**
 * Whether no change or upgrade is incomplete. SRs of earlier formats count as clean, because they are not recovered.
 */
function isClean({ database, format }: OpenCatalog, folder: string): boolean {
  return isReadOnly(format) || (!hasIntents(database, 'blocking') && hasLockFolders(locksFolder(folder)));
}

function describe<Database extends CatalogReader>(opened: OpenCatalog<Database>): Catalog<Database> {
  return { ...opened, ...readSr(opened.database) };
}

/** The location of an SR, whose uuid may be unknown. */
type FoundPlace = Pick<SrPlace, 'path'> & Partial<SrPlace>;

async function withLock<Mode extends LockMode, T>(
  { path, uuid }: FoundPlace,
  mode: Mode,
  body: (lock: CatalogLock<Mode>) => Promise<T>,
  timeout?: number,
): Promise<T> {
  using lock = await lockCatalog(path, mode, timeout);
  try {
    refuseOlder(lock, uuid);
    return await body(lock);
  } catch (error) {
    throw toStorageError(error, 'access to its catalog or images', path, uuid);
  }
}

async function withWritable<T>(
  lock: CatalogLock<'exclusive'>,
  uuid: string | undefined,
  use: (catalog: Catalog<CatalogWriter>) => T | Promise<T>,
  evenOutdated?: boolean,
): Promise<T> {
  const opened = openToChange(lock, uuid, evenOutdated);
  try {
    return await use(describe(opened));
  } finally {
    opened.database.close();
  }
}

function check({ path, uuid }: SrPlace, { identity, destroying }: Catalog, options: CatalogOptions): void {
  if (identity.uuid !== uuid) {
    throw new PluginError(
      'SRUnreachable',
      `In ${path} is the SR ${identity.uuid} instead of ${uuid}. Mount or restore the right filesystem there.`,
    );
  }
  if (destroying && options.evenDestroying !== true) {
    throw new PluginError(
      'SRBeingDestroyed',
      `The SR ${uuid} is half destroyed; run SR.destroy again to finish that.`,
    );
  }
}
