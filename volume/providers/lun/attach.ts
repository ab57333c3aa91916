/** SR.attach of an SR on a LUN. */

import { basename } from 'node:path';
import type { ClusterStatus } from '../../../cluster/index.ts';
import { learnWriteCache } from '../../../scsi/disks/write-cache.ts';
import { waitsFor } from '../../../src/call/deadline.ts';
import { log } from '../../../src/posix/log.ts';
import { PluginError } from '../../../src/smapi/errors.ts';
import type { AttachedSr } from '../../attached/attached.ts';
import { listHosts, type SrHost } from '../../catalog/hosts.ts';
import type { SrIdentity } from '../../catalog/sr.ts';
import { parseDeviceConfig } from '../../config/device-config.ts';
import { splitLockTable } from '../../layout/gfs2-superblock.ts';
import { changeCatalog } from '../../store/catalog.ts';
import { identifyDamaged } from '../../store/identify.ts';
import type { Configuration } from '../driver/index.ts';
import type { Transport } from '../driver/transport.ts';
import { askBusyDaemons } from './busy-daemons.ts';
import { attempt, type ConnectedLun, connectLun } from './connect.ts';
import { readSrContent } from './device-label.ts';
import { stopAt } from './fault-points.ts';
import { requireUsable } from './health.ts';
import { plugTimeout, withLunLock } from './lun-lock.ts';
import { requireWholeLun } from './lun-size.ts';
import { findLunUse, noteLunUse } from './lun-use.ts';
import { describeThisHost, deviceSize, digestsOf, enter, refuseDuplicateInitiator } from './membership.ts';
import { mountSr, unmountSr } from './mount.ts';
import { findMount, mountPath } from './mounts.ts';
import { type RecognisedSr, recogniseSr } from './recognise.ts';
import { noteSpace } from './space.ts';
import { releaseStaleUses } from './stale-uses.ts';
import { providerOf, transportFor } from './transports.ts';
import { mounterOf } from './users.ts';

/** Milliseconds for the whole call; more than the sum of its steps. */
const limit = 900_000;

/**
 * Mounts an SR on this host. The SR may already be mounted. This runs at boot before xapi, so it may only
 * need the kernel, the cluster and the LUN's transport.
 */
export async function attachSr(configuration: Configuration, uuid: string): Promise<AttachedSr> {
  const { provider } = parseDeviceConfig(configuration);
  const transport = await transportFor(configuration);
  const scsiId = await transport.scsiIdOf(configuration);
  const place = { configuration, transport, scsiId, uuid };
  const attached = ({ name, description }: SrIdentity): AttachedSr => ({
    ...{ uuid, provider, path: mountPath(uuid) },
    ...{ configuration, name, description },
  });
  const extendDeadline = (): void => waitsFor('the LUN and its cluster', limit);
  extendDeadline();
  const attach = async (): Promise<AttachedSr> => {
    extendDeadline();
    refuseOtherProvider(uuid, provider);
    const { requireCluster } = await import('../../../cluster/index.ts');
    if (findMount(mountPath(uuid))?.type === 'gfs2') {
      const identity = await confirm(place);
      extendDeadline();
      await attempt(`the missing paths of the SR ${uuid} were not logged in to`, () => reconnect(place));
      return attached(identity);
    }
    return attached(await connectAndMount(place, await askBusyDaemons(requireCluster), extendDeadline));
  };
  return await withLunLock(scsiId, attach, plugTimeout);
}

/** Only the provider that connected the LUN can disconnect it. */
function refuseOtherProvider(uuid: string, provider: AttachedSr['provider']): void {
  const use = findLunUse(uuid);
  if (use === undefined || providerOf(use) === provider) return;
  throw new PluginError(
    'AttachedElsewhere',
    `This host has the SR ${uuid} by provider=${providerOf(use)}; detach it before it is attached by provider=${provider}.`,
  );
}

/** The SR to attach, and how this host reaches its LUN. */
interface SrPlace {
  readonly configuration: Configuration;
  readonly transport: Transport;
  readonly scsiId: string;
  readonly uuid: string;
}

/** Checks that the mounted filesystem is the SR, and records this host in it. */
async function confirm({ configuration, transport, scsiId, uuid }: SrPlace): Promise<SrIdentity> {
  const path = mountPath(uuid);
  const device = findMount(path)?.source ?? '';
  const { guardLun, requireCluster } = await import('../../../cluster/index.ts');
  const use = findLunUse(uuid);
  if (use !== undefined) await requireUsable(path, use, 'attached');
  const cluster = await askBusyDaemons(requireCluster);
  await guardLun(scsiId);
  const content = await readSrContent(device);
  const { lockTable } = recogniseSr(content, { uuid, scsiId, cluster: cluster.name }, device);
  if (use === undefined) {
    noteLunUse({ uuid, purpose: 'attach', scsiId, lockTable, ...transport.guessReach(configuration) });
  }
  return await register(
    uuid,
    device,
    describeThisHost(cluster, deviceSize(device), transport.hostName()),
    lockTable,
  );
}

/** Opens paths that have appeared since the SR was attached. */
async function reconnect({ configuration, transport, scsiId, uuid }: SrPlace): Promise<void> {
  const { completePaths, reach } = await transport.inspect(configuration);
  const use = findLunUse(uuid);
  if (use !== undefined) noteLunUse({ ...use, ...reach });
  await completePaths();
  // Guard the new paths at once, because the kernel writes through them at once.
  const { guardLun } = await import('../../../cluster/index.ts');
  await guardLun(scsiId);
}

async function connectAndMount(
  { configuration, transport, scsiId, uuid }: SrPlace,
  cluster: ClusterStatus,
  extendDeadline: () => void,
): Promise<SrIdentity> {
  const expected = { uuid, scsiId, cluster: cluster.name };
  await releaseStaleUses(scsiId, uuid);
  const seen = await transport.inspect(configuration);
  const recognised = recogniseSr(seen.content, expected, seen.where);
  await checkInitiatorName(recognised, describeThisHost(cluster, 0n, transport.hostName()));
  const { lockTable } = recognised;
  const use = { uuid, purpose: 'attach', scsiId, lockTable } as const;
  const connected = await connectLun(seen, use, stopAtLogin);
  const { device, paths, warnings } = connected;
  for (const warning of [...seen.warnings, ...warnings]) log('warning', warning);
  try {
    // Check each path, because a path to another LUN would spread the filesystem over both.
    for (const { device: path } of paths) recogniseSr(await readSrContent(path), expected, path);
    await requireWholeLun({ ...use, ...seen.reach }, device, recognised.label.totalSpace);
    stopAt('attach.checked');
    const { guardedDevice, guardLun } = await import('../../../cluster/index.ts');
    await guardLun(scsiId);
    await learnWriteCache(paths.map((path) => basename(path.device)));
    const guarded = await guardedDevice(scsiId, device);
    stopAt('attach.guarded');
    await mountSr(guarded, uuid, lockTable);
    stopAt('attach.mounted');
    const identity = await register(
      uuid,
      guarded,
      describeThisHost(cluster, deviceSize(guarded), transport.hostName()),
      lockTable,
    );
    stopAt('attach.registered');
    extendDeadline();
    return identity;
  } catch (error) {
    extendDeadline();
    await revert(uuid, connected);
    throw error;
  }
}

async function revert(uuid: string, connected: ConnectedLun): Promise<void> {
  // A mount that hangs in the kernel needs its LUN. SR.detach releases the LUN later.
  if (mounterOf(mountPath(uuid)) !== undefined) return;
  await attempt(`the SR ${uuid} was not released`, async () => {
    await unmountSr(uuid);
    await connected.undo();
  });
}

function stopAtLogin(step: 'noted' | 'logged-in'): void {
  stopAt(`attach.${step}`);
}

/**
 * Runs before the kernel logs in, because the login would end the session of a host with the same initiator
 * name.
 */
async function checkInitiatorName({ label, lockTable }: RecognisedSr, self: SrHost): Promise<void> {
  const others = label.hosts ?? {};
  if (Object.keys(others).length === 0) return;
  const { lockspaceMembers } = await import('../../../cluster/index.ts');
  const members = await askBusyDaemons(() => lockspaceMembers(splitLockTable(lockTable).filesystem));
  refuseDuplicateInitiator(others, members, self);
}

/** Records this host in the SR, and the SR's sizes on this host. */
async function register(uuid: string, device: string, self: SrHost, lockTable: string): Promise<SrIdentity> {
  const { lockspaceMembers } = await import('../../../cluster/index.ts');
  const members = await askBusyDaemons(() => lockspaceMembers(splitLockTable(lockTable).filesystem));
  const path = mountPath(uuid);
  const identity = await identifyDamaged({ path, uuid }, () =>
    changeCatalog(
      { path, uuid },
      async (catalog) => {
        refuseDuplicateInitiator(digestsOf(listHosts(catalog.database)), members, self);
        await enter(catalog, device, self);
        return catalog.identity;
      },
      { evenDestroying: true, evenOutdated: true },
    ),
  );
  noteSpace(uuid);
  return identity;
}
