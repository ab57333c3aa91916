/** The disks of this host that can be paused: processes serve them for writing. */
import { dirname } from 'node:path';
import { type ActivationRecord, listRecords } from '../disks/activation-state.ts';
import { isGuest } from '../disks/domains.ts';
import type { DiskDriver, Pausing } from '../disks/driver.ts';
import { isProcessOf } from '../disks/process.ts';
import { hasWaitingWrites } from '../preloaded/library.ts';
import { schemes } from '../schemes/index.ts';

/** A disk that its process serves for writing, or will serve. */
export interface WrittenDisk {
  readonly key: string;
  /** The path of the disk's image. */
  readonly path: string;
  /** Undefined until the process has started. */
  readonly pid: number | undefined;
  /** The block device of its guest, such as `nbd3`. Undefined if it has no guest, or no device. */
  readonly guestDevice: string | undefined;
  /** Whether the disk was paused because its storage is full. */
  readonly isPaused: () => boolean;
  /** Whether the disk's users wait for free space: the disk is paused, or its process holds back writes. */
  readonly waitsForSpace: () => boolean;
  readonly pause: () => Promise<boolean>;
  readonly resume: () => Promise<boolean>;
  readonly letPass: () => Promise<void>;
  readonly serveAgain: () => Promise<void>;
  readonly setCachePart: (part: number) => Promise<boolean>;
}

/**
 * Lists such disks with a record, whether they run or not.
 *
 * @param keys of the wanted disks; all by default.
 */
export function listWrittenDisks(keys?: readonly string[]): readonly WrittenDisk[] {
  return schemes.flatMap((scheme) => scheme.withDriver((driver) => listDisks(driver, keys)));
}

function listDisks<R extends ActivationRecord, Server>(
  { pausing, setCachePart, processOf, metersOf, isRecord }: DiskDriver<R, Server>,
  keys: readonly string[] | undefined,
): readonly WrittenDisk[] {
  if (pausing === undefined) return [];
  return listRecords(isRecord, (all) => keys ?? all)
    .filter(({ record }) => record.mode === 'read-write')
    .map(({ key, record }) => ({
      ...toDisk(key, record, processOf?.(record), pausing),
      setCachePart: async (part: number) => (await setCachePart?.(key, record, part)) ?? true,
      get guestDevice() {
        return record.domains.some(isGuest) ? metersOf(record).device : undefined;
      },
    }));
}

function toDisk<R extends ActivationRecord>(
  key: string,
  record: R,
  pid: number | undefined,
  pausing: Pausing<R>,
): Omit<WrittenDisk, 'guestDevice' | 'setCachePart'> {
  const isOurs = (): boolean => pid !== undefined && isProcessOf(key, pid);
  const isPaused = (): boolean => pausing.isPaused(key, record) && isOurs();
  return {
    key,
    path: record.path,
    pid,
    isPaused,
    waitsForSpace: () => isPaused() || (pid !== undefined && hasWaitingWrites(pid) && isOurs()),
    pause: async () => await pausing.pause(key, record),
    resume: async () => await pausing.resume(key, record),
    letPass: async () => await pausing.letPass(key, record),
    serveAgain: async () => await pausing.serveAgain?.(key, record),
  };
}

/** The folder of a disk's image. Writes of the disk use its filesystem. */
export function folderOf({ path }: Pick<WrittenDisk, 'path'>): string {
  return dirname(path);
}

/** Whether a disk's process runs. A paused process counts as running. */
export function isRunning({ key, pid }: WrittenDisk): boolean {
  return pid !== undefined && isProcessOf(key, pid);
}

/** Lists the disks of this host whose users wait for free space. */
export function listPausedDisks(): readonly WrittenDisk[] {
  return listWrittenDisks().filter((disk) => disk.waitsForSpace());
}
