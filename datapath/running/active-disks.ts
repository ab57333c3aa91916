import { type ActivationRecord, listRecords } from '../disks/activation-state.ts';
import type { DiskDriver } from '../disks/driver.ts';
import { type DiskLimits, liftedFor, readLimits } from '../disks/limits.ts';
import type { DiskMeters } from '../disks/meters.ts';
import { listPausedDisks } from '../free-space/written-disks.ts';
import { schemes } from '../schemes/index.ts';
import { listLostDisks } from '../schemes/lost-disks.ts';

/** A disk that is in use on this host. */
export interface ActiveDisk {
  /** The path of the disk's image. */
  readonly path: string;
  /** The disk's uuid, if its URI had one. */
  readonly disk: string | undefined;
  readonly mode: 'read-write' | 'read-only';
  /** The domains that use the disk, as xapi names them. */
  readonly domains: readonly string[];
  /** `paused` until there is free space; `lost` if the disk's process died while the disk was in use. */
  readonly state: 'running' | 'paused' | 'lost';
  readonly meters: DiskMeters;
  /** The limits that apply now. */
  readonly limits: DiskLimits;
  /** See DiskDriver.dropsFlushes. */
  readonly dropsFlushes: boolean;
}

/** Lists the disks that are in use on this host, by their records. */
export function listActiveDisks(): readonly ActiveDisk[] {
  const used = schemes.flatMap((scheme) => scheme.withDriver(listUsed));
  const paused = new Set(listPausedDisks().map(({ path }) => path));
  const lost = new Set(listLostDisks().map(({ path }) => path));
  return used.map((disk) => ({
    ...disk,
    state: lost.has(disk.path) ? 'lost' : paused.has(disk.path) ? 'paused' : 'running',
  }));
}

function listUsed<R extends ActivationRecord, Server>({
  isRecord,
  metersOf,
  dropsFlushes,
}: DiskDriver<R, Server>): readonly Omit<ActiveDisk, 'state'>[] {
  return listRecords(isRecord)
    .filter(({ record }) => record.domains.length > 0)
    .map(({ key, record }) => {
      const limits = liftedFor(key) > 0 ? {} : (readLimits(key) ?? {});
      const { path, disk, mode, domains } = record;
      return {
        path,
        disk,
        mode,
        domains,
        limits,
        meters: metersOf(record),
        dropsFlushes: dropsFlushes?.(record) === true,
      };
    });
}
