/**
 * Moves an SR from another cluster to this one. That cluster's pool may be gone, or the LUN may be a copy at
 * another site.
 */
import { waitsFor } from '../../../src/call/deadline.ts';
import { PluginError } from '../../../src/smapi/errors.ts';
import { filesystemName, splitLockTable } from '../../layout/gfs2-superblock.ts';
import { describeContent } from '../../probe/content.ts';
import type { Configuration, OwnedSr } from '../driver/index.ts';
import type { SeenLun } from '../driver/transport.ts';
import { connectLun } from './connect.ts';
import { changeLabel, changeSuperblock, readSrContent } from './device-label.ts';
import { stopAt } from './fault-points.ts';
import { withLunLock } from './lun-lock.ts';
import { releaseStaleUses } from './stale-uses.ts';
import { transportFor } from './transports.ts';

/** Milliseconds for the whole call; more than the sum of its steps. */
const limit = 300_000;

/**
 * Tells which cluster owns the SR on a LUN. Changes nothing.
 *
 * @throws PluginError `SRMissing` if the LUN has no SR.
 * @throws PluginError `SRInUse` if this LUN is a copy and hosts of this cluster have attached the original.
 */
export async function findOwner(configuration: Configuration): Promise<OwnedSr> {
  const { inspect } = await transportFor(configuration);
  return await examine(await inspect(configuration));
}

/**
 * Moves the SR on a LUN to this cluster. Does nothing if this cluster already owns it. Completes an
 * interrupted call.
 *
 * @throws PluginError as {@link findOwner}, and `SRInUse` if hosts of the other cluster are alive.
 */
export async function adoptSr(configuration: Configuration): Promise<void> {
  const { inspect, scsiIdOf } = await transportFor(configuration);
  const scsiId = await scsiIdOf(configuration);
  waitsFor('the LUN and its hosts', limit);
  await withLunLock(scsiId, async () => {
    await releaseStaleUses(scsiId);
    const seen = await inspect(configuration);
    const { uuid, isOurs } = await examine(seen);
    if (!isOurs) await takeOver(seen, uuid);
  });
}

async function examine({ scsiId, content }: SeenLun): Promise<OwnedSr> {
  if (content.kind !== 'sr') {
    throw new PluginError(
      'SRMissing',
      `There is no SR on the LUN ${scsiId}, which carries ${describeContent(content)}; choose another LUN.`,
    );
  }
  const { uuid, name, hosts = {}, scsiId: original, clusterName } = content.label;
  const { lockspaceMembers, requireCluster } = await import('../../../cluster/index.ts');
  const own = (await requireCluster()).name;
  const { cluster } = splitLockTable(content.superblock.lockTable);
  const isCopy = original !== scsiId;
  // An adoption writes the label last, so a label with this cluster's name proves that the adoption is
  // complete.
  const isOurs = !isCopy && cluster === own && clusterName === own;
  const members = isOurs ? [] : await lockspaceMembers(filesystemName(uuid));
  if (members.length > 0) {
    throw new PluginError(
      'SRInUse',
      `The SR "${name}" (${uuid}) is attached on ${members.map((member) => member.name).join(', ')}, from the LUN ${original}. Detach it there first, because a pool cannot have two SRs with one uuid.`,
    );
  }
  const attached = Object.keys(hosts).length;
  return { uuid, name, cluster, isOurs, attached, ...(isCopy ? { copyOf: original } : {}) };
}

async function takeOver(seen: SeenLun, uuid: string): Promise<void> {
  const { scsiId } = seen;
  const { requireCluster, takeLunOver } = await import('../../../cluster/index.ts');
  const cluster = await requireCluster();
  const lockTable = `${cluster.name}:${filesystemName(uuid)}`;
  const connected = await connectLun(seen, { uuid, purpose: 'create', scsiId, lockTable }, () => {});
  try {
    const { device, paths } = connected;
    const devices = paths.map((path) => path.device);
    for (const path of devices) await requireSame(path, uuid);
    await using _ = await takeLunOver(scsiId, devices, cluster);
    stopAt('adopt.taken');
    await changeSuperblock(device, 'lockTable', lockTable);
    stopAt('adopt.renamed');
    // Until this write, the label marks the LUN as a copy, also if the filesystem is already renamed.
    await changeLabel(device, (label) => label && { ...label, clusterName: cluster.name, scsiId, hosts: {} });
    stopAt('adopt.labelled');
  } finally {
    await connected.undo();
  }
}

async function requireSame(device: string, uuid: string): Promise<void> {
  const content = await readSrContent(device);
  if (content.kind === 'sr' && content.label.uuid === uuid) return;
  throw new PluginError(
    'SRMissing',
    `The SR ${uuid} is not on ${device}, which carries ${describeContent(content)}; see the paths of the LUN on the array.`,
  );
}
