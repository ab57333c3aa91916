import { formatDriver } from '../../formats/index.ts';
import { waitsFor } from '../../src/call/deadline.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import type { AttachedSr } from '../attached/attached.ts';
import { inTransaction } from '../catalog/database.ts';
import { toStorageError } from '../catalog/errors.ts';
import { listChain, setVirtualSize } from '../catalog/images.ts';
import { addIntent, removeIntent } from '../catalog/intents.ts';
import { checkChain, imageMissing } from '../images/chain.ts';
import { describeVolume } from '../images/in-use.ts';
import { ImageLocks } from '../images/lock.ts';
import { imageFile } from '../layout/sr-folder.ts';
import { changeCatalog } from '../store/catalog.ts';
import { stopAt } from '../trees/fault-points.ts';
import { getVolume, requireWritable } from './base.ts';
import { findBootClone } from './boot-clone.ts';
import { growRunning, hasSize } from './running.ts';
import { roundSize } from './size.ts';

/**
 * Grows a volume whose disk is stopped or runs on this host.
 *
 * @throws NamedError `Volume_does_not_exist`; PluginError `InvalidSize` for a smaller size,
 * `ReadOnlyVolume` for a snapshot, `VolumeInUse` if the running disk is read-only or cannot grow, `SharableVolume`
 * while a sharable disk runs, `ResizeFailed`, `NbdFailed`, `LoopFailed`, `DiskUnresponsive`, `ImageMissing`,
 * `ImageDamaged`, `VolumeTooBig`; VolumeInUseElsewhere; as changeCatalog.
 */
export async function growHere(attached: AttachedSr, key: string, bytes: bigint): Promise<void> {
  using locks = new ImageLocks(attached);
  await changeCatalog(attached, async ({ database }) => {
    const row = getVolume(database, key);
    const { image } = row;
    const size = roundSize(bytes, image.format);
    if (size === image.virtualSize) return;
    requireWritable(row, 'resized');
    if (size < image.virtualSize) {
      throw new PluginError(
        'InvalidSize',
        `The volume ${describeVolume(row)} has ${image.virtualSize} bytes and cannot shrink to ${size}: volumes only grow.`,
      );
    }
    // The VM runs on the clone, so it would not see the new size.
    const clone = findBootClone(database, row);
    if (clone !== undefined) await locks.acquireVolume(clone, 'a disk with on-boot=reset is resized');
    if (await growRunning(database, attached.path, row, size)) return;
    const file = imageFile(attached.path, image);
    if (!(await locks.acquireVolume(row, 'it is resized'))) throw imageMissing(file);
    checkChain(attached.path, listChain(database, image));
    const driver = formatDriver(image.format);
    inTransaction(database, () => addIntent(database, image));
    stopAt('resize', 'intent');
    try {
      waitsFor(`the storage of the SR in ${attached.path} to grow the image ${file}`);
      await driver.grow(file, size, locks.inherit(image));
    } catch (error) {
      // The image may have grown even so, for example if only the flush failed. Then the intent makes the next call
      // read its size.
      if (hasSize(image, file)) removeIntent(database, image);
      throw toStorageError(error, `a volume of ${size} bytes`, attached.path);
    }
    stopAt('resize', 'grown');
    const grown = driver.readHeader(file).size;
    inTransaction(database, () => {
      setVirtualSize(database, image.uuid, grown);
      removeIntent(database, image);
    });
  });
}
