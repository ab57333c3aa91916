/** Metrics of an SR on a LUN, from the kernel and from this host's records. */
import { readText } from '../../../src/proc.ts';
import type { AttachedSr } from '../../attached/attached.ts';
import { splitLockTable } from '../../layout/gfs2-superblock.ts';
import type { LockMetrics, StorageMetrics } from '../driver/index.ts';
import type { LunUse } from '../driver/transport.ts';
import { readLockStatistics } from './lock-statistics.ts';
import { findLunUse } from './lun-use.ts';
import { findMount } from './mounts.ts';
import { transportOf } from './transports.ts';

/** Metrics of the storage below an attached SR. */
export async function storageMetrics({ uuid, path }: AttachedSr): Promise<StorageMetrics> {
  const use = findLunUse(uuid);
  if (use === undefined) return {};
  const mount = findMount(path);
  return {
    space: use.space && { free: BigInt(use.space.free), total: BigInt(use.space.total) },
    paths: await countPaths(use, mount?.source),
    locks: mount?.type === 'gfs2' ? await findLocks(use) : undefined,
  };
}

async function countPaths(use: LunUse, mounted: string | undefined): Promise<StorageMetrics['paths']> {
  const { pathsHealth } = await transportOf(use);
  const { working, idle, expected } = await pathsHealth(use, mounted);
  return { working: working + idle, expected };
}

async function findLocks({ lockTable }: LunUse): Promise<LockMetrics> {
  const { isGoingOn } = await import('../../../cluster/index.ts');
  const statistics = readText(`/sys/kernel/debug/gfs2/${lockTable}/sbstats`);
  return {
    stopped: !isGoingOn(splitLockTable(lockTable).filesystem),
    ...(statistics === undefined ? {} : readLockStatistics(statistics)),
  };
}
