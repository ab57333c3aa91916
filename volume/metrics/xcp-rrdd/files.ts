/**
 * Writes the files that xcp-rrdd reads every 5 s, one for each SR. xcp-rrdd maps a file into memory when it
 * first appears. So a new file must be complete when it gets its name, and later neither its size nor its
 * inode may change.
 */
import {
  closeSync,
  constants,
  existsSync,
  fstatSync,
  openSync,
  rmSync,
  type Stats,
  writeSync,
} from 'node:fs';
import { writeFileAtomically } from '../../../src/atomic-file.ts';
import { hostPaths } from '../../../src/host-paths.ts';
import { findIntruder, requireOwnFolder } from '../../../src/own-folder.ts';
import { listFolder } from '../../../src/proc.ts';
import { isUuid } from '../../../src/uuid.ts';

const prefix = 'gfs2-sr-';
/** The smallest size of a file in bytes. Many disks need more. */
const smallest = 65_536;
/** xapi makes the folder with the mode 0775, for its group rrdmetrics (scripts/xcp-rrdd-tmp). */
const sharing = { withGroup: true };

/**
 * Writes the metrics of an SR for xcp-rrdd, if the host has it.
 *
 * @throws PluginError `FolderUnsafe` if another user has created the folder, because its parent is writable
 * for all users.
 */
export function writeMetrics(uuid: string, metrics: Buffer): void {
  if (!existsSync(hostPaths.metrics)) return;
  requireOwnFolder(hostPaths.metrics, sharing);
  const file = fileOf(uuid);
  if (writeInPlace(file, metrics)) return;
  // xcp-rrdd must notice the removal, because it would otherwise keep the old file mapped.
  rmSync(file, { force: true });
  const content = Buffer.alloc(Math.max(smallest, 2 * metrics.length));
  metrics.copy(content);
  writeFileAtomically(file, content);
}

/** Removes the files of all SRs except some. */
export function keepMetricsOf(uuids: readonly string[]): void {
  if (findIntruder(hostPaths.metrics, sharing) !== undefined) return;
  for (const name of listFolder(hostPaths.metrics)) {
    const uuid = name.startsWith(prefix) ? name.slice(prefix.length) : '';
    if (isUuid(uuid) && !uuids.includes(uuid)) rmSync(fileOf(uuid), { force: true });
  }
}

function fileOf(uuid: string): string {
  return `${hostPaths.metrics}/${prefix}${uuid}`;
}

/** Whether a file belongs to this user and has no other name. */
function isOwnFile(file: Stats): boolean {
  return file.isFile() && file.nlink === 1 && file.uid === process.getuid?.();
}

/** Returns false if there is no file, if it is too small, or if it may have another name. */
function writeInPlace(file: string, metrics: Buffer): boolean {
  let fd: number;
  try {
    fd = openSync(file, constants.O_RDWR | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException;
    if (['ENOENT', 'ELOOP'].includes(code)) return false;
    throw error;
  }
  try {
    const found = fstatSync(fd);
    if (!isOwnFile(found) || found.size < metrics.length) return false;
    // One call for the whole write, so that xcp-rrdd rarely reads half of it. Its checksums detect that case.
    writeSync(fd, metrics, 0, metrics.length, 0);
    return true;
  } finally {
    closeSync(fd);
  }
}
