/** The files of a mounted gfs2 in /sys (fs/gfs2/sys.c of Linux). */
import { join } from 'node:path';
import type { Mount } from './mounts.ts';
import { listFolder, readText } from './proc.ts';

const folder = '/sys/fs/gfs2';

/**
 * The path of such a file. Undefined for other filesystems.
 *
 * @throws Error if the kernel does not list a gfs2.
 */
export function gfs2File(mount: Mount | undefined, name: 'statfs_sync' | 'withdraw'): string | undefined {
  if (mount?.type !== 'gfs2') return undefined;
  const table = listFolder(folder).find((each) => readText(join(folder, each, 'id')) === mount.device);
  if (table === undefined) throw new Error(`${folder} does not list the filesystem of ${mount.source}.`);
  return join(folder, table, name);
}
