import type { Health, SrStat } from '../../src/smapi/interface.ts';
import type { AttachedSr } from '../attached/attached.ts';
import { isLockTimeout, isNotWritable, isUnreachable, toStorageError } from '../catalog/errors.ts';
import { loadProvider, type Space } from '../providers/index.ts';
import { type Catalog, readCatalog } from '../store/catalog.ts';
import { describeOutdated } from '../store/refuse-outdated.ts';
import { describeSr } from './description.ts';
import { watchHealth } from './health-watch.ts';
import { listImageFaults } from './image-faults.ts';
import { describeFreeSpace, describeLostDisks } from './running-disks.ts';

/** `gfs2-sr` lists all of them. */
const mostFaults = 3;

/**
 * Describes an attached SR with its health. If the SR is unreachable or not writable, uses its last known
 * name.
 *
 * @throws PluginError `LockTimeout`.
 */
export async function inspectSr(attached: AttachedSr): Promise<SrStat> {
  const provider = await loadProvider(attached.provider);
  const form = (named: Pick<AttachedSr, 'name' | 'description'>, space: Space, health: Health): SrStat =>
    describeSr({ ...named, uuid: attached.uuid }, provider.clustered, space, health);
  const storage = await provider.health?.(attached);
  if (storage !== undefined && !storage.usable) return form(attached, storage.space, storage.health);
  using _watch =
    storage === undefined ? undefined : watchHealth({ sr: attached, clustered: provider.clustered });
  try {
    const catalog = await readCatalog(
      attached,
      ({ database, identity, destroying, format }) => ({
        identity,
        destroying,
        format,
        faults: listImageFaults(database, attached),
      }),
      { evenDestroying: true },
    );
    const space = measure(attached, provider.space);
    const health = healthOf(catalog) ?? storage?.health ?? ['Healthy', ''];
    return form(
      catalog.identity,
      space,
      withSentences(health, [
        describeOutdated(attached, catalog.format),
        describeLostDisks(attached),
        ...catalog.faults.slice(0, mostFaults).map(({ sentence }) => sentence),
        describeFreeSpace(attached, space),
      ]),
    );
  } catch (error) {
    // The holder of the lock may wait for a storage that has failed in the meantime.
    const now = isLockTimeout(error) ? await provider.health?.(attached) : undefined;
    if (now !== undefined && !now.usable) return form(attached, now.space, now.health);
    if (!isUnreachable(error) && !isNotWritable(error)) throw error;
    return form(attached, storage?.space ?? { free: 0n, total: 0n }, ['Unreachable', error.message]);
  }
}

function measure(sr: AttachedSr, space: (sr: AttachedSr) => Space): Space {
  try {
    return space(sr);
  } catch (error) {
    throw toStorageError(error, 'its size', sr.path);
  }
}

/**
 * Adds warnings to a health without changing its kind. A full SR must stay Healthy, because xapi lists the
 * volumes of healthy SRs only, and users could not delete any.
 */
function withSentences([kind, said]: Health, sentences: readonly (string | undefined)[]): Health {
  return [kind, [said, ...sentences].filter((each) => each !== undefined && each !== '').join(' ')];
}

function healthOf({ destroying }: Pick<Catalog, 'destroying'>): Health | undefined {
  return destroying
    ? ['Recovering', 'This SR is half destroyed; run SR.destroy again to finish that.']
    : undefined;
}
