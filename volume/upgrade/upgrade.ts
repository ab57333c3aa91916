/** Upgrades an SR to the latest format, when an admin requests it. docs/internals/sr-format.md lists the steps. */
import { PluginError } from '../../src/smapi/errors.ts';
import type { AttachedSr } from '../attached/attached.ts';
import { listHosts, recordHost } from '../catalog/hosts.ts';
import type { CatalogReader, CatalogWriter } from '../catalog/locked.ts';
import { schemaVersion } from '../catalog/schema.ts';
import { listBareVolumes } from '../catalog/volumes.ts';
import { findLockedImageFiles } from '../images/image-file-lock.ts';
import { volumesInUse } from '../images/in-use.ts';
import { imageName, imagesFolder } from '../layout/sr-folder.ts';
import { loadProvider, type Sharer } from '../providers/index.ts';
import { changeCatalog, readCatalog, upgradeCatalog } from '../store/catalog.ts';
import { listKnownFormats } from '../store/known-formats.ts';

/** The plan of an upgrade. */
export interface UpgradePlan {
  /** The present format of the SR, and its new one. */
  readonly from: number;
  readonly to: number;
  /** Steps that the admin must do first, as sentences. */
  readonly obstacles: readonly string[];
}

/** Lists the other hosts that have an SR attached. */
export type ListSharers = () => Promise<readonly Sharer[]>;

/**
 * Plans the upgrade of an SR, and changes nothing.
 *
 * @throws as readCatalog.
 */
export async function planUpgrade(sr: AttachedSr, listSharers = sharersOf(sr)): Promise<UpgradePlan> {
  return await readCatalog(
    sr,
    async ({ database, format }) => ({
      from: format,
      to: schemaVersion,
      obstacles: format === schemaVersion ? [] : await findObstacles(sr, database, listSharers),
    }),
    { evenDestroying: true },
  );
}

/**
 * Upgrades an SR, unless it has the latest format. If the process dies, the SR keeps its format, or the next call
 * completes the upgrade.
 *
 * @throws PluginError `SRInUse` if there are obstacles; as readCatalog.
 */
export async function upgradeSr(sr: AttachedSr, listSharers = sharersOf(sr)): Promise<void> {
  await upgradeCatalog(sr, ({ database }) => requireReady(sr, database, listSharers));
  await changeCatalog(sr, ({ database }) => recordSharers(sr, database), { evenDestroying: true });
}

/** Adds the missing rows of hosts that attached the SR in its earlier format. */
function recordSharers(sr: AttachedSr, database: CatalogWriter): void {
  for (const host of listKnownFormats(sr.path)) {
    const isRecorded = listHosts(database).some(
      ({ uuid, nodeId }) => uuid === host.uuid || nodeId === host.nodeId,
    );
    if (!isRecorded) recordHost(database, host);
  }
}

/**
 * Checks that an SR can be upgraded.
 *
 * @throws PluginError `SRInUse`.
 */
export async function requireReady(
  sr: AttachedSr,
  database: CatalogWriter,
  listSharers = sharersOf(sr),
): Promise<void> {
  const obstacles = await findObstacles(sr, database, listSharers);
  if (obstacles.length > 0) throw new PluginError('SRInUse', obstacles.join(' '));
}

/**
 * Inspects the images only if no host with an earlier version has the SR attached. The inspection locks each image
 * for a moment, and such a host could not start a disk then.
 */
async function findObstacles(
  sr: AttachedSr,
  database: CatalogReader,
  listSharers: ListSharers,
): Promise<readonly string[]> {
  const unready = (await listSharers()).filter((host) => !knowsLatest(sr, database, host));
  if (unready.length > 0) {
    return unready.map(
      ({ name }) =>
        `The host ${name} has the SR attached, and has not said that it knows format ${schemaVersion}; install this version of the plugin there and attach the SR again, or detach it there.`,
    );
  }
  // List the files instead of the rows, because rows from a backup may be incomplete.
  const used = await findLockedImageFiles(imagesFolder(sr.path));
  if (used.size === 0) return [];
  const volumes = listBareVolumes(database).filter(({ image }) => used.has(imageName(image)));
  return [volumesInUse(volumes, 'the SR is upgraded').message];
}

/**
 * Whether a host knows the latest format. Its node id may have belonged to another host before. In that case, the
 * catalog has a row of the present host, because earlier versions add one.
 */
function knowsLatest(sr: AttachedSr, database: CatalogReader, { nodeId }: Sharer): boolean {
  const owner = listHosts(database).find((host) => host.nodeId === nodeId)?.uuid;
  return listKnownFormats(sr.path).some(
    (known) =>
      known.nodeId === nodeId &&
      known.format >= schemaVersion &&
      (owner === undefined || owner === known.uuid),
  );
}

function sharersOf(sr: AttachedSr): ListSharers {
  return async () => (await (await loadProvider(sr.provider)).listSharers?.(sr)) ?? [];
}
