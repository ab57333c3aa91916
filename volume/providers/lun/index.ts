/**
 * SRs on a LUN, with gfs2 for all hosts of a cluster. Each provider has a transport that connects hosts to
 * the LUN.
 */
import { accessSync, constants } from 'node:fs';
import type { AttachedSr } from '../../attached/attached.ts';
import type { CatalogWriter } from '../../catalog/locked.ts';
import type { Catalog } from '../../store/catalog.ts';
import type { Provider, Space } from '../driver/index.ts';
import { attachSr, noteSpace } from './attach.ts';
import { attempt } from './connect.ts';
import { createSr } from './create.ts';
import { destroySr } from './destroy.ts';
import { detachSr } from './detach.ts';
import { storageHealth } from './health.ts';
import { findLunUse } from './lun-use.ts';
import { copyToLabel, listSharers } from './membership.ts';
import { storageMetrics } from './metrics.ts';
import { findMount, mountPath } from './mounts.ts';
import { markLunsOfSrs } from './other-srs.ts';
import { providerOf, transportFor } from './transports.ts';

/** The driver of all providers that use LUNs. */
export const lunProvider: Provider = {
  clustered: true,
  create: createSr,
  attach: attachSr,
  detach: detachSr,
  destroy: destroySr,
  space,
  health: storageHealth,
  metrics: storageMetrics,
  listSharers,
  renamed,
  probe: async (configuration) =>
    await markLunsOfSrs(await (await transportFor(configuration)).probe(configuration)),
  grow: async (sr) => await (await import('./grow.ts')).growSr(sr),
  findOwner: async (configuration) => await (await import('./adopt.ts')).findOwner(configuration),
  adopt: async (configuration) => await (await import('./adopt.ts')).adoptSr(configuration),
  fsck: async (configuration) => (await import('./fsck.ts')).fsckOf(configuration),
  findHalfAttached,
};

function space({ uuid, path }: AttachedSr): Space {
  accessSync(path, constants.W_OK);
  return noteSpace(uuid);
}

/** A failure is only logged, because the next change of the label copies the name, too. */
async function renamed(sr: AttachedSr, catalog: Catalog<CatalogWriter>): Promise<void> {
  const device = findMount(sr.path)?.source;
  if (device === undefined) return;
  await attempt(`the label of the SR ${sr.uuid} was not changed`, () => copyToLabel(catalog, device, {}));
}

function findHalfAttached(uuid: string): AttachedSr | undefined {
  const use = findLunUse(uuid);
  if (use === undefined) return undefined;
  return {
    uuid,
    provider: providerOf(use),
    path: mountPath(uuid),
    name: '',
    description: '',
    configuration: {},
  };
}
