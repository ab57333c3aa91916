/** Finds disks whose flushed writes can stay in the array's write cache. */
import { basename } from 'node:path';
import type { ActiveDisk } from '../../datapath/running/index.ts';
import { hostPaths } from '../../src/host-paths.ts';
import type { Mount } from '../../src/mounts.ts';
import { readText } from '../../src/proc.ts';

/**
 * Describes such disks of an SR; undefined if there are none.
 *
 * @param mount of the SR.
 * @param disks that run on this host.
 */
export function describeDroppedFlushes(
  mount: Pick<Mount, 'type' | 'device'> | undefined,
  disks: readonly Pick<ActiveDisk, 'path' | 'mode' | 'dropsFlushes'>[],
): string | undefined {
  const [first, ...others] = disks.filter(({ mode, dropsFlushes }) => mode === 'read-write' && dropsFlushes);
  if (first === undefined || mount?.type !== 'gfs2') return undefined;
  const cache = readText(`${hostPaths.sys}/dev/block/${mount.device}/queue/write_cache`);
  if (cache === 'write through') return undefined;
  const more = others.length === 0 ? '' : ` and ${others.length} more`;
  return `The LUN ${cache === undefined ? 'may have' : 'has'} a write cache, and flushes of some disks do not reach it (${basename(first.path)}${more}). A power cut of the array can lose their data, unless a battery protects that cache. Switch the LUN's write cache off on the array (WCE=0; emulate_write_cache in LIO; sync=always in ZFS), or move the disks to an SR with image-format=qcow2. If a raw disk was started by an earlier version, or before the cache was on, migrate its VM.`;
}
