/** Records which hosts have the SR attached: fully in its catalog, and as digests in its label. */
import { createHash } from 'node:crypto';
import { readFileSync, realpathSync } from 'node:fs';
import { basename } from 'node:path';
import type { ClusterMember, ClusterStatus } from '../../../cluster/index.ts';
import { hostUuid } from '../../../src/host-uuid.ts';
import { PluginError } from '../../../src/smapi/errors.ts';
import type { AttachedSr } from '../../attached/attached.ts';
import { listHosts, recordHost, removeHost, type SrHost } from '../../catalog/hosts.ts';
import type { CatalogWriter } from '../../catalog/locked.ts';
import { filesystemName } from '../../layout/gfs2-superblock.ts';
import type { Label } from '../../layout/label.ts';
import type { Catalog } from '../../store/catalog.ts';
import { recordKnownFormat, removeKnownFormat } from '../../store/known-formats.ts';
import { changeLabel } from './device-label.ts';
import { mountPath } from './mounts.ts';

/**
 * This host's record.
 *
 * @param initiatorName the name by which the array knows this host.
 */
export function describeThisHost(
  { nodeId, members }: ClusterStatus,
  lunSize: bigint,
  initiatorName: string,
): SrHost {
  const uuid = hostUuid();
  if (uuid === undefined) {
    throw new PluginError(
      'NoHostUuid',
      'This host has neither an INSTALLATION_UUID in /etc/xensource-inventory nor an /etc/machine-id; make one (systemd-machine-id-setup).',
    );
  }
  const name = members.find((member) => member.nodeId === nodeId)?.name ?? `node ${nodeId}`;
  return { uuid, nodeId, name, initiatorName, lunSize };
}

/**
 * Refuses this host if another host with the SR has the same initiator name. The array would take both for
 * one host, and end the session of one whenever the other logs in.
 *
 * @param others digests of initiator names by the hosts' numbers in the cluster, as in a label.
 * @param members the hosts that have the SR mounted.
 * @throws PluginError `DuplicateInitiatorName`.
 */
export function refuseDuplicateInitiator(
  others: Readonly<Record<string, string>>,
  members: readonly ClusterMember[],
  self: Pick<SrHost, 'nodeId' | 'initiatorName'>,
): void {
  const digest = digestOf(self.initiatorName);
  const duplicate = members.find(({ nodeId }) => nodeId !== self.nodeId && others[nodeId] === digest);
  if (duplicate === undefined) return;
  throw new PluginError(
    'DuplicateInitiatorName',
    `This host has the same iSCSI initiator name (${self.initiatorName}) as ${duplicate.name}, which has the SR attached; give this host a name of its own in /etc/iscsi/initiatorname.iscsi, let it in on the array, and restart iscsid.`,
  );
}

/** The other hosts that have an SR mounted now, or are mounting it. */
export async function listSharers({ uuid }: AttachedSr): Promise<readonly ClusterMember[]> {
  const { lockspaceMembers, requireCluster } = await import('../../../cluster/index.ts');
  const { nodeId } = await requireCluster();
  const members = await lockspaceMembers(filesystemName(uuid));
  return members.filter((member) => member.nodeId !== nodeId);
}

/**
 * Records this host. If the SR is read-only, the catalog is a temporary copy, but the label still reserves this host's
 * initiator name.
 */
export async function enter(catalog: Catalog<CatalogWriter>, device: string, self: SrHost): Promise<void> {
  recordHost(catalog.database, self);
  recordKnownFormat(mountPath(catalog.identity.uuid), self);
  await copyToLabel(catalog, device, {});
}

/** Removes this host's record and updates the SR's sizes. */
export async function leave(
  catalog: Catalog<CatalogWriter>,
  device: string,
  sizes: Partial<Pick<Label, 'totalSpace' | 'freeSpace'>>,
): Promise<void> {
  const uuid = hostUuid();
  if (uuid !== undefined) {
    removeHost(catalog.database, uuid);
    removeKnownFormat(mountPath(catalog.identity.uuid), uuid);
  }
  await copyToLabel(catalog, device, sizes);
}

/**
 * Copies the SR's name, description and hosts from the catalog into the label, together with other changes.
 */
export async function copyToLabel(
  { database, identity: { name, description } }: Catalog<CatalogWriter>,
  device: string,
  changes: Partial<Label>,
): Promise<void> {
  const hosts = digestsOf(listHosts(database));
  await changeLabel(device, (label) => {
    if (label === undefined) {
      throw new PluginError(
        'LabelMissing',
        `There is no label of the SR on ${device}. Find out which program has overwritten it.`,
      );
    }
    return { ...label, name, description, hosts, ...changes };
  });
}

/** The hosts as a label stores them. */
export function digestsOf(hosts: readonly SrHost[]): Readonly<Record<string, string>> {
  return Object.fromEntries(hosts.map(({ nodeId, initiatorName }) => [nodeId, digestOf(initiatorName)]));
}

/** Only 16 hexadecimal digits, because the label must have space for many hosts. */
function digestOf(initiatorName: string): string {
  return createHash('sha256').update(initiatorName.toLowerCase()).digest('hex').slice(0, 16);
}

/** Bytes of a block device, as the kernel knows them. Causes no I/O. */
export function deviceSize(device: string): bigint {
  return (
    BigInt(readFileSync(`/sys/class/block/${basename(realpathSync(device))}/size`, 'utf8').trim()) * 512n
  );
}
