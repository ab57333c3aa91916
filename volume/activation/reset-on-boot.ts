/**
 * Disks that reset at each boot of their VM (`on-boot=reset`). The VM runs on a clone of the volume, and the clone is
 * destroyed after the VM has shut down. A key of the volume names the clone.
 *
 * xapi's storage daemon has this feature, too, but mishandles a disk that is switched to keep its writes. If the VM has
 * crashed before, the daemon attaches the old clone, and destroys it afterwards (vdi_epoch_begin and
 * vdi_attach_common in ocaml/xapi-storage-script/main.ml).
 */
import { PluginError } from '../../src/smapi/errors.ts';
import { findSrOf, type NamedDisk } from '../attached/named-disk.ts';
import { cloneVolume } from '../calls/volume-clone.ts';
import { destroyVolume } from '../calls/volume-destroy.ts';
import { findVolume, unsetKey } from '../catalog/volumes.ts';
import { changeCatalog, readCatalog } from '../store/catalog.ts';
import { findBootClone } from '../volumes/boot-clone.ts';
import { cloneKey } from '../volumes/xapi-keys.ts';

/**
 * Prepares a disk for the start of its VM. Discards the writes of an earlier start.
 *
 * @param persistent whether the disk keeps what the VM writes.
 * @throws PluginError `NonPersistentUnsupported` if the image has no volume; as destroyVolume and cloneVolume.
 */
export async function beginBoot(named: NamedDisk, persistent: boolean): Promise<void> {
  await endBoot(named);
  if (persistent) return;
  const sr = findSrOf(named);
  if (sr === undefined || named.disk === undefined) {
    throw new PluginError(
      'NonPersistentUnsupported',
      `Writes to the image ${named.path} are always kept. Use a clone of the volume for a disk that resets at boot.`,
    );
  }
  await cloneVolume(sr, named.disk, true);
}

/** Discards the writes of a VM that has shut down, if its disk resets at boot. */
export async function endBoot(named: NamedDisk): Promise<void> {
  const [sr, { disk }] = [findSrOf(named), named];
  if (sr === undefined || disk === undefined) return;
  const clone = await readCatalog(sr, ({ database }) => {
    const row = findVolume(database, disk);
    return row?.keys[cloneKey] === undefined ? undefined : { key: findBootClone(database, row)?.key };
  });
  if (clone === undefined) return;
  if (clone.key !== undefined) await destroyVolume(sr, clone.key);
  else await changeCatalog(sr, ({ database }) => unsetKey(database, disk, cloneKey));
}
