/** The kernel's paths to the LUNs of the monitor. */
import { rememberedId } from '../../scsi/disks/identity.ts';
import { type Disk, listSys, readAllDisks, readInstance, readMap } from '../../scsi/disks/sysfs.ts';
import { log } from '../../src/posix/log.ts';
import * as admission from '../guard/path-admission.ts';
import { nameOf as suspendableName } from '../guard/suspendable-device.ts';
import { KernelPath, type LunPath } from '../reservations/index.ts';

/** The paths to each LUN, by their names. */
const pathsOf = new Map<string, ReadonlyMap<string, KernelPath>>();
/** The changes of multipath maps that are under way. */
const changes = new Map<string, Promise<void>>();

export function pathsTo(scsiId: string): readonly LunPath[] {
  const before = pathsOf.get(scsiId) ?? new Map<string, KernelPath>();
  const now = new Map(
    disksOf(scsiId).map((disk) => {
      const name = nameOf(disk);
      return [name, before.get(name) ?? new KernelPath(name, `/dev/${disk.name}`, scsiId)];
    }),
  );
  for (const [name, path] of before) if (!now.has(name)) void path.close();
  pathsOf.set(scsiId, now);
  return [...now.values()];
}

export function admitPaths(scsiId: string, registered: ReadonlySet<string>): void {
  if (changes.has(scsiId)) return;
  const paths = disksOf(scsiId).map((disk) => ({
    disk: disk.name,
    isRegistered: registered.has(nameOf(disk)),
  }));
  const change = admission
    .admitPaths(scsiId, paths)
    .catch(({ message }: Error) =>
      log('warning', `the multipath map of the LUN ${scsiId} was not changed: ${message}`),
    )
    .finally(() => changes.delete(scsiId));
  changes.set(scsiId, change);
}

export async function leavePaths(scsiId: string): Promise<void> {
  await Promise.all([...(pathsOf.get(scsiId)?.values() ?? [])].map((path) => path.close()));
  pathsOf.delete(scsiId);
  await changes.get(scsiId);
  await admission.restorePaths(
    scsiId,
    disksOf(scsiId).map(({ name }) => name),
  );
}

/** Differs from the name of a later disk with the same device. */
function nameOf({ name, scsiAddress }: Disk): string {
  return `/dev/${name} (SCSI ${scsiAddress}, inode ${readInstance(name)})`;
}

/** Includes every disk below the mounted device. After a rescan, the kernel may know such a disk by another id. */
export function disksOf(scsiId: string): readonly Disk[] {
  // Starts at the disks, because a host can have hundreds of maps.
  const isBelow = ({ name }: Disk): boolean =>
    listSys(`block/${name}/holders`)
      .map((upper) => readMap(upper))
      .some((map) => map?.uuid === `mpath-${scsiId}` || map?.name === suspendableName(scsiId));
  return readAllDisks().filter((disk) => rememberedId(disk) === scsiId || isBelow(disk));
}
