import { formatDriver, type ImageFormat } from '../../formats/index.ts';
import { estimateCopies, sumOf } from '../../formats/tools/data-size.ts';
import { qemuImg, reportPercent } from '../../formats/tools/qemu-img.ts';
import { syncFile } from '../../src/atomic-file.ts';
import { waitsFor } from '../../src/call/deadline.ts';
import { log } from '../../src/posix/log.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import type { Handler, Volume } from '../../src/smapi/interface.ts';
import { messageOf } from '../../src/text/error-message.ts';
import { type AttachedSr, getAttached } from '../attached/attached.ts';
import { inTransaction } from '../catalog/database.ts';
import { toStorageError } from '../catalog/errors.ts';
import { addImage, findImage, type Image } from '../catalog/images.ts';
import { addIntent, markLongRunning, removeIntent } from '../catalog/intents.ts';
import { addVolume, type VolumeRow } from '../catalog/volumes.ts';
import { allocatedSize } from '../images/allocation.ts';
import { writeVolumeAttribute } from '../images/attributes.ts';
import { copySourceOf } from '../images/copy-source.ts';
import { makeImage, removeImageFile } from '../images/files.ts';
import { describeVolume } from '../images/in-use.ts';
import { ImageLocks } from '../images/lock.ts';
import { imageFile } from '../layout/sr-folder.ts';
import { findCopySpace, keepHeadroom, requireCopySpace, reserveSpace } from '../space/headroom.ts';
import { changeCatalog, readCatalog } from '../store/catalog.ts';
import { type Progress, runAsTask } from '../tasks/run.ts';
import { stopAt } from '../trees/fault-points.ts';
import { getVolume } from '../volumes/base.ts';
import { inheritedKeys, newVolume, statNew } from '../volumes/new.ts';
import { roundSize } from '../volumes/size.ts';
import { lockContent } from '../volumes/source.ts';

/** Milliseconds for all data. */
const limit = 24 * 3_600_000;

/**
 * Volume.copy: copies the present content of a volume to a new volume in the same or another attached SR. The new
 * volume has images of its own. Meanwhile, the source can be read, but not written.
 *
 * The copy is a task. A cancelled copy leaves no files.
 *
 * The catalog is not locked during the copy. If this process dies, an image without a row remains for recovery. Its
 * lock ends when its last writer exits.
 *
 * @throws NamedError `Sr_not_attached`, `Volume_does_not_exist`, `Cancelled`; PluginError `VolumeInUse` if a process
 * may write to the source, `CannotCopy` from and to vhd, `ImageDamaged`, `ImageMissing`, `ToolMissing`; NumberedError
 * `NoSpace`; as changeCatalog.
 */
export const copy: Handler<'Volume.copy'> = async ({ dbg, sr, key, dest_sr }) => {
  const from = getAttached(sr);
  const to = getAttached(dest_sr);
  return await runAsTask(
    { what: 'copy a volume', sr: to.uuid, dbg },
    (progress) => copyVolume(from, to, key, progress),
    (volume) => ['Volume', volume],
  );
};

async function copyVolume(
  from: AttachedSr,
  to: AttachedSr,
  key: string,
  progress: Progress,
): Promise<Volume> {
  using sourceLocks = new ImageLocks(from);
  using targetLocks = new ImageLocks(to);
  const { source, chain } = await readCatalog(from, async (catalog) => {
    const row = getVolume(catalog.database, key);
    requireKnownToQemu(row, row.image.format, 'it is in');
    const images = await lockContent(catalog, from.path, sourceLocks, row, 'it is copied');
    return { source: row, chain: images };
  });
  const { free } = await readCatalog(to, ({ database }) => findCopySpace(database, to.path));
  const data = [copySourceOf(from.path, chain)];
  const needed = sumOf(await estimateCopies(data, free, true, progress.signal));
  const image = await makeTarget(to, targetLocks, source, needed);
  try {
    await keepHeadroom(to.path, progress.signal, (signal) =>
      fillTarget(from, sourceLocks, source.image, to, targetLocks, image, { ...progress, signal }),
    );
    stopAt('copy', 'filled');
    const filled = { ...image, physicalSize: allocatedSize(imageFile(to.path, image)) ?? 0n };
    const row = newVolume({
      name: source.name,
      description: source.description,
      readWrite: true,
      sharable: false,
      cbtEnabled: false,
      keys: inheritedKeys(source),
      image: filled,
    });
    return await changeCatalog(to, ({ database }) => {
      inTransaction(database, () => {
        addImage(database, filled);
        addVolume(database, row);
        removeIntent(database, image);
        reserveSpace(to.path, image, 0);
        writeVolumeAttribute(imageFile(to.path, image), row);
      });
      stopAt('copy', 'rows');
      return statNew(database, to, row.key);
    });
  } catch (error) {
    await removeTarget(to, image);
    throw toStorageError(error, 'a copy of a volume', to.path);
  }
}

/** @throws PluginError `CannotCopy` for a format that QEMU's tools do not read and write. */
function requireKnownToQemu(row: VolumeRow, format: ImageFormat, why: string): void {
  if (formatDriver(format).isKnownToQemu) return;
  throw new PluginError(
    'CannotCopy',
    `The volume ${describeVolume(row)} cannot be copied by the storage, because ${why} ${format}, which only tapdisk reads and writes. Use xe vdi-copy instead.`,
  );
}

async function makeTarget(
  to: AttachedSr,
  locks: ImageLocks,
  source: VolumeRow,
  needed: number,
): Promise<Image> {
  return await changeCatalog(to, async ({ database, imageFormat }) => {
    requireKnownToQemu(source, imageFormat, 'the other SR has images in');
    await requireCopySpace(database, to.path, needed, `The copy of ${describeVolume(source)} takes`);
    const image: Image = {
      uuid: crypto.randomUUID(),
      format: imageFormat,
      parent: undefined,
      virtualSize: roundSize(source.image.virtualSize, imageFormat),
      physicalSize: 0n,
    };
    inTransaction(database, () => {
      addIntent(database, image);
      markLongRunning(database, image);
    });
    stopAt('copy', 'intent');
    try {
      await makeImage(to.path, image, undefined);
    } catch (error) {
      removeIntent(database, image);
      throw error;
    }
    if (!(await locks.acquire(image))) {
      throw new PluginError(
        'VolumeInUse',
        `The new image ${imageFile(to.path, image)} is locked; repeat the call.`,
      );
    }
    reserveSpace(to.path, image, needed);
    stopAt('copy', 'made');
    return image;
  });
}

async function fillTarget(
  from: AttachedSr,
  sourceLocks: ImageLocks,
  source: Image,
  to: AttachedSr,
  targetLocks: ImageLocks,
  target: Image,
  { signal, report }: Progress,
): Promise<void> {
  const file = imageFile(to.path, target);
  waitsFor(`the storage of the SR in ${to.path} to take a copy of a volume`, limit);
  const formats = ['-f', source.format, '-O', target.format];
  // Several threads write out of order. The target already reads as zeros.
  const mode = ['-p', '-n', '--target-is-zero', '-W', '-m', '8'];
  const inherit = [...sourceLocks.inherit(source), ...targetLocks.inherit(target)];
  await qemuImg(['convert', ...mode, ...formats, imageFile(from.path, source), file], file, {
    inherit,
    signal,
    timeout: limit,
    // Without this process, the copy could use up the headroom.
    diesWithUs: true,
    onOutput: reportPercent(report),
  });
  syncFile(file);
}

async function removeTarget(to: AttachedSr, image: Image): Promise<void> {
  try {
    await changeCatalog(to, ({ database }) => {
      // The failed transaction may have been committed.
      if (findImage(database, image.uuid) === undefined) removeImageFile(to.path, image);
      removeIntent(database, image);
    });
  } catch (error) {
    log('warning', `files of a failed copy in ${to.path} are not deleted yet: ${messageOf(error)}`);
  }
}
