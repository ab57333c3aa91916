/**
 * SRs on a LUN, with gfs2 for all hosts of a cluster. Each provider has a transport that connects hosts to
 * the LUN.
 */
import { accessSync, constants } from 'node:fs';
import type { AttachedSr } from '../../attached/attached.ts';
import type { CatalogWriter } from '../../catalog/locked.ts';
import type { Catalog } from '../../store/catalog.ts';
import type { Provider, Space } from '../driver/index.ts';
import { storageHealth } from './health.ts';
import { findLunUse } from './lun-use.ts';
import { storageMetrics } from './metrics.ts';
import { findMount, mountPath } from './mounts.ts';
import { noteSpace } from './space.ts';
import { providerOf, transportFor } from './transports.ts';

/** The driver of all providers that use LUNs. Frequent calls need only health, space and metrics, so the rest loads on demand. */
export const lunProvider: Provider = {
  clustered: true,
  create: async (configuration, identity) =>
    await (await import('./create.ts')).createSr(configuration, identity),
  attach: async (configuration, uuid) => await (await import('./attach.ts')).attachSr(configuration, uuid),
  detach: async (sr) => await (await import('./detach.ts')).detachSr(sr),
  destroy: async (sr) => await (await import('./destroy.ts')).destroySr(sr),
  space,
  health: storageHealth,
  metrics: storageMetrics,
  listSharers: async (sr) => await (await import('./membership.ts')).listSharers(sr),
  renamed,
  async probe(configuration) {
    const { markLunsOfSrs } = await import('./other-srs.ts');
    return await markLunsOfSrs(await (await transportFor(configuration)).probe(configuration));
  },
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
  const [{ attempt }, { copyToLabel }] = await Promise.all([
    import('./connect.ts'),
    import('./membership.ts'),
  ]);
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
