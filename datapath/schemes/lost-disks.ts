import { type ActivationRecord, isCallAtWork, listRecords } from '../disks/activation-state.ts';
import type { DiskDriver } from '../disks/driver.ts';
import { isProcessOf } from '../disks/process.ts';
import { schemes } from './index.ts';

/** A disk that is in use on this host although its process has died. Its users get I/O errors. */
export interface LostDisk {
  readonly key: string;
  /** The path of its image, or the name of a disk without an image. */
  readonly path: string;
  readonly pid: number | undefined;
  /** See DiskDriver.failRequests. */
  readonly failRequests: () => void;
}

/** Lists these disks for all schemes. Disks that the kernel itself serves have no process. */
export function listLostDisks(): readonly LostDisk[] {
  const listAll = (): readonly LostDisk[] =>
    schemes.flatMap((scheme) => scheme.withDriver(listWithoutProcess));
  // A release stops the process before it removes the record. So a disk counts only if no call works on it,
  // and if it is still in this state afterwards.
  const found = listAll().filter(({ key }) => !isCallAtWork(key));
  if (found.length === 0) return [];
  const still = listAll();
  return found.filter(({ key, pid }) => still.some((disk) => disk.key === key && disk.pid === pid));
}

function listWithoutProcess<R extends ActivationRecord, Server>({
  isRecord,
  processOf,
  failRequests,
}: DiskDriver<R, Server>): readonly LostDisk[] {
  if (processOf === undefined) return [];
  return listRecords(isRecord)
    .filter(({ record }) => record.domains.length > 0)
    .map(({ key, record }) => ({
      key,
      path: record.path,
      pid: processOf(record),
      failRequests: () => failRequests?.(key, record),
    }))
    .filter(({ key, pid }) => pid === undefined || !isProcessOf(key, pid));
}
