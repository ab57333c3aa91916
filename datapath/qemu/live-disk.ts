/** A running disk that QEMU serves, and the connection to its process. */
import { waitsFor } from '../../src/call/deadline.ts';
import { processPaths } from '../disks/paths.ts';
import type { DiskDevice } from '../nbd/disk-device.ts';
import type { InputOutput } from './block-nodes.ts';
import { type Qmp, withQmp } from './qmp.ts';

/** Milliseconds for one command to its process, including a flush of the guest's writes. */
const limit = 30_000;

/** A disk and its process. */
export interface ServedDisk {
  readonly key: string;
  readonly path: string;
  readonly pid: number;
  /** Its block device; undefined if it has none. */
  readonly device?: DiskDevice | undefined;
}

/** A served disk, with the options by which its images are opened. */
export interface LiveDisk extends ServedDisk {
  readonly io: InputOutput;
}

/**
 * Connects to the process of a disk, and runs an action.
 *
 * @throws PluginError `DiskUnresponsive`, also if a command takes 30 s.
 */
export async function withLiveDisk<T>(
  { key, pid, path }: ServedDisk,
  work: (qmp: Qmp) => Promise<T>,
): Promise<T> {
  const renewDeadline = (): void => waitsFor(`the process ${pid} of the image ${path}`, limit);
  renewDeadline();
  return await withQmp(processPaths(key).qmp, limit, (qmp) =>
    work({
      execute(command, parameters) {
        renewDeadline();
        return qmp.execute(command, parameters);
      },
    }),
  );
}
