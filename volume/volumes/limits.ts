/** The limits of a volume's disk. The catalog has them, and the URI brings them to each host that starts the disk. */

import { callHost, findHost, type HostCalls } from '../../cluster/pool/host-calls.ts';
import {
  applyLimits,
  type DiskLimits,
  hasLimits,
  type LimitKind,
  limitKinds,
  listActiveDisks,
} from '../../datapath/running/index.ts';
import { formatDriver } from '../../formats/index.ts';
import { findUser } from '../../formats/locks/index.ts';
import { log } from '../../src/posix/log.ts';
import { isKind, PluginError } from '../../src/smapi/errors.ts';
import { messageOf } from '../../src/text/error-message.ts';
import { withXenApi } from '../../src/xen-api.ts';
import { type AttachedSr, getAttached } from '../attached/attached.ts';
import { inTransaction } from '../catalog/database.ts';
import { listChain } from '../catalog/images.ts';
import { limitKeys, limitsOf } from '../catalog/limit-keys.ts';
import type { CatalogReader } from '../catalog/locked.ts';
import { findVolume, setKey, unsetKey, type VolumeRow } from '../catalog/volumes.ts';
import { describeVolume } from '../images/in-use.ts';
import { srImage } from '../images/lock.ts';
import { volumeUri } from '../images/uri.ts';
import { changeCatalog, readCatalog } from '../store/catalog.ts';
import { getVolume, requireWritable } from './base.ts';
import { findBootClone } from './boot-clone.ts';

/** Milliseconds. The other host may wait 60 s for the catalog, and 30 s for the disk. */
const hostTimeout = 120_000;

/** New limits. `null` removes one, and an absent one stays. */
export type LimitChanges = Readonly<Partial<Record<LimitKind, number | null>>>;

/**
 * Stores the limits of a volume, and applies them on the host that runs its disk.
 *
 * @throws PluginError `ReadOnlyVolume`, `LimitsUnsupported`, `LimitsPending`; as getVolume and changeCatalog.
 */
export async function changeLimits(sr: AttachedSr, key: string, changes: LimitChanges): Promise<DiskLimits> {
  const changed = await changeCatalog(sr, ({ database }) => {
    const row = getVolume(database, key);
    if (Object.values(changes).some((value) => value !== null)) requireLimitable(database, row);
    const keys = [row, findBootClone(database, row)].flatMap((each) => each?.key ?? []);
    inTransaction(database, () => {
      for (const each of keys) {
        for (const kind of limitKinds) {
          const value = changes[kind];
          if (value === null) unsetKey(database, each, limitKeys[kind]);
          else if (value !== undefined) setKey(database, each, limitKeys[kind], String(value));
        }
      }
    });
    return { keys, limits: limitsOf(getVolume(database, key).keys) };
  });
  for (const each of changed.keys) {
    const host = await applyHere(sr, each);
    if (host !== undefined) await applyOnHost(host, sr, each);
  }
  return changed.limits;
}

/** The root decides, because a volume gets its format again when its snapshots are coalesced. */
function requireLimitable(database: CatalogReader, row: VolumeRow): void {
  requireWritable(row, 'limited');
  const { format } = listChain(database, row.image).at(-1) ?? row.image;
  if (hasLimits(`${format}+file`)) return;
  throw new PluginError(
    'LimitsUnsupported',
    `The volume ${describeVolume(row)} has the format ${format}, but only qcow2 disks can have limits. ${formatDriver(format).isKnownToQemu ? `Run gfs2-sr volume convert ${row.key} --to thin.` : 'Copy it to an SR with image-format=qcow2.'}`,
  );
}

/**
 * Holds the catalog meanwhile, so that older limits never replace newer ones.
 *
 * @returns the uuid of another host that runs the disk.
 */
async function applyHere(sr: AttachedSr, key: string): Promise<string | undefined> {
  return await readCatalog(sr, async ({ database }) => {
    const row = findVolume(database, key);
    if (row === undefined || (await applyLimits(volumeUri(sr.path, row)))) return undefined;
    const user = findUser(srImage(sr.path, row.image));
    return user.where === 'host' ? user.uuid : undefined;
  });
}

async function applyOnHost(host: string, sr: AttachedSr, key: string): Promise<void> {
  try {
    await withXenApi(hostTimeout, async (xapi) => {
      await callHost(xapi, await findHost(xapi, host), 'limit', { sr: sr.uuid, key });
    });
  } catch (error) {
    throw new PluginError(
      'LimitsPending',
      `The limits are stored, but the host ${host}, which runs the disk, has not confirmed them (${messageOf(error)}). Repeat the command on that host.`,
      { cause: error },
    );
  }
}

/** Answers {@link applyOnHost}. */
export async function answerLimits({
  sr,
  key,
}: Readonly<Record<string, string>>): Promise<HostCalls['limit']> {
  if (sr === undefined || key === undefined)
    throw new Error('the call "limit" needs the arguments sr and key');
  await applyHere(getAttached(sr), key);
  return {};
}

/** Gives this host's disks their stored limits. A disk that started while its limits changed may have the old ones. */
export async function followLimits(sr: AttachedSr): Promise<void> {
  const keys = listActiveDisks().flatMap(({ disk }) => disk ?? []);
  if (keys.length === 0) return;
  await readCatalog(sr, async ({ database }) => {
    for (const row of keys.flatMap((key) => findVolume(database, key) ?? [])) {
      await applyLimits(volumeUri(sr.path, row)).catch((error: unknown) => {
        if (!isKind(error, 'LimitsPending'))
          log('warning', `the volume ${row.key} keeps its old limits: ${messageOf(error)}`);
      });
    }
  });
}
