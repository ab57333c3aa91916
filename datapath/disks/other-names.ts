/**
 * Finds an active disk under its other names. A record has the key of the URI that activated the disk, but
 * callers may use another URI. Versions before `disk=` named disks by their images alone, and links give an
 * image several paths.
 *
 * Without this search, such a disk would keep running although the call answers success.
 */

import { type BigIntStats, statSync } from 'node:fs';
import { basename } from 'node:path';
import { waitsFor } from '../../src/call/deadline.ts';
import { tryRead } from '../../src/try-read.ts';
import { type ActivationRecord, diskKey, isRecorded, listRecords } from './activation-state.ts';
import type { Disk, DiskDriver } from './driver.ts';
import { keysOfImage } from './record-index.ts';

/**
 * The disk under the key by which this host has it active.
 *
 * @param domain the domain that uses the disk, because several disks can share a read-only image.
 * @returns undefined if nothing is recorded under another key, or if the disk's own key has a record.
 */
export function findByOtherName<R extends ActivationRecord, Server>(
  { isRecord }: Pick<DiskDriver<R, Server>, 'isRecord'>,
  disk: Disk,
  domain: string,
): Disk | undefined {
  if (isRecorded(disk.key)) return undefined;
  const found = listRecords(isRecord, (keys) => keysOfImage(keys, disk.path)).filter(({ record }) =>
    isSameDisk(record, disk),
  );
  const { key, record } = found.find((each) => each.record.domains.includes(domain)) ?? found[0] ?? {};
  return key === undefined || record === undefined ? undefined : { ...disk, key, path: record.path };
}

/** The disk under the key that versions before `disk=` gave it; undefined if that is its own. */
export function namedByImage(scheme: string, disk: Disk): Disk | undefined {
  const key = diskKey(scheme, { path: disk.path, sharable: disk.sharable });
  return key === disk.key ? undefined : { ...disk, key };
}

/** Two volumes can share an image that is only read: their disks have different uuids. */
function isSameDisk(record: ActivationRecord, { disk, path }: Disk): boolean {
  if (record.disk !== undefined && disk !== undefined) return record.disk === disk;
  return record.path === path || isSameFile(record.path, path);
}

function isSameFile(path: string, other: string): boolean {
  // stat(2) waits for a file's storage, so only files of the same name are compared. Disks on other storage
  // must not wait for that. An image is never a link itself.
  const isDevice = path.startsWith('/dev/') || other.startsWith('/dev/');
  if (!isDevice && basename(path) !== basename(other)) return false;
  const [one, two] = [statImage(path), statImage(other)];
  if (one === undefined || two === undefined) return false;
  return one.isBlockDevice() ? one.rdev === two.rdev : one.dev === two.dev && one.ino === two.ino;
}

function statImage(path: string): BigIntStats | undefined {
  waitsFor(`the storage of the image ${path}`);
  return tryRead(() => statSync(path, { bigint: true }));
}
