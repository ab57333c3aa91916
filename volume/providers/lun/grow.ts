/** Grows an SR to the size that its LUN has on the array. */
import { statfsSync } from 'node:fs';
import { waitsFor } from '../../../src/call/deadline.ts';
import { PluginError } from '../../../src/smapi/errors.ts';
import type { AttachedSr } from '../../attached/attached.ts';
import { listHosts } from '../../catalog/hosts.ts';
import { splitLockTable } from '../../layout/gfs2-superblock.ts';
import { changeCatalog } from '../../store/catalog.ts';
import type { Growth } from '../driver/index.ts';
import { lunOf } from './detach.ts';
import { stopAt } from './fault-points.ts';
import { requireUsable } from './health.ts';
import { withLunLock } from './lun-lock.ts';
import { agreedSize } from './lun-size.ts';
import { copyToLabel, describeThisHost, enter } from './membership.ts';
import { findMount } from './mounts.ts';
import { noteSpace } from './space.ts';
import { transportOf } from './transports.ts';

/** Milliseconds for gfs2_grow, which writes the headers of all new resource groups. */
const growTimeout = 300_000;

/**
 * Grows an SR to the size of its LUN. First, all paths of this host and all hosts with the SR must see the
 * same size. I/O of a host that sees the old size would fail in the new space.
 *
 * @throws PluginError `SizesDisagree`, `HostsDisagree`, `SRUnavailable`, `GrowFailed`.
 */
export async function growSr(sr: AttachedSr): Promise<Growth> {
  const use = await lunOf(sr);
  return await withLunLock(use.scsiId, async () => {
    await requireUsable(sr.path, use, 'grown');
    const device = findMount(sr.path)?.source ?? '';
    const lun = await agreedSize(use);
    const { growGuardedDevice, lockspaceMembers, requireCluster } = await import('../../../cluster/index.ts');
    await growGuardedDevice(use.scsiId);
    const cluster = await requireCluster();
    const self = describeThisHost(cluster, lun, (await transportOf(use)).hostName());
    await changeCatalog(sr, (catalog) => enter(catalog, device, self));
    stopAt('grow.recorded');
    return await changeCatalog(sr, async (catalog) => {
      const members = await lockspaceMembers(splitLockTable(use.lockTable).filesystem);
      const hosts = listHosts(catalog.database);
      const behind = members.filter(({ nodeId }) => {
        const size = nodeId === self.nodeId ? lun : hosts.find((host) => host.nodeId === nodeId)?.lunSize;
        return size !== lun;
      });
      if (behind.length > 0) throw hostsDisagree(sr.uuid, behind, lun);
      waitsFor(`gfs2_grow of the SR ${sr.uuid}`, growTimeout + 30_000);
      const before = totalOf(sr.path);
      await runGrow(sr);
      stopAt('grow.grown');
      const { total: after, free } = noteSpace(sr.uuid);
      await copyToLabel(catalog, device, { totalSpace: after, freeSpace: free });
      stopAt('grow.labelled');
      return { lun, before, after };
    });
  });
}

function hostsDisagree(uuid: string, behind: readonly { readonly name: string }[], lun: bigint): PluginError {
  const names = behind.map(({ name }) => name).join(', ');
  return new PluginError(
    'HostsDisagree',
    `${names} ${behind.length === 1 ? 'has' : 'have'} not seen that the LUN of the SR ${uuid} has ${lun} bytes; run gfs2-sr sr grow ${uuid} there first, and then here again.`,
  );
}

function totalOf(path: string): bigint {
  const { blocks, bsize } = statfsSync(path, { bigint: true });
  return blocks * bsize;
}

async function runGrow(sr: AttachedSr): Promise<void> {
  const { run } = await import('../../../src/commands/run.ts');
  try {
    await run('gfs2_grow', [sr.path], { timeout: growTimeout });
  } catch (error) {
    const { message, stderr = '' } = error as Error & { stderr?: string };
    if (/not grown|has not grown|doesn't need|too small/i.test(stderr)) return;
    throw new PluginError(
      'GrowFailed',
      `The filesystem of the SR ${sr.uuid} did not grow: ${message.replace(/\.$/, '')}; see the kernel's log.`,
      { cause: error },
    );
  }
}
