/**
 * New images that take long, because they get a copy or all their space. The catalog is not locked meanwhile. If this process dies, an
 * image without a row remains for recovery. Its lock ends when its last writer exits.
 */
import { formatDriver, type ImageFormat, type Inherited } from '../../formats/index.ts';
import { estimateCopies, sumOf } from '../../formats/tools/data-size.ts';
import { qemuImg, reportPercent } from '../../formats/tools/qemu-img.ts';
import { syncFile } from '../../src/atomic-file.ts';
import { waitsFor } from '../../src/call/deadline.ts';
import { log } from '../../src/posix/log.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { messageOf } from '../../src/text/error-message.ts';
import type { AttachedSr } from '../attached/attached.ts';
import { inTransaction } from '../catalog/database.ts';
import { toStorageError } from '../catalog/errors.ts';
import { addImage, findImage, type Image } from '../catalog/images.ts';
import { addIntent, markLongRunning, removeIntent } from '../catalog/intents.ts';
import type { CatalogWriter } from '../catalog/locked.ts';
import { addVolume, type VolumeRow } from '../catalog/volumes.ts';
import { allocatedSize } from '../images/allocation.ts';
import { writeVolumeAttribute } from '../images/attributes.ts';
import { copySourceOf } from '../images/copy-source.ts';
import { makeImage, removeImageFile } from '../images/files.ts';
import { describeVolume } from '../images/in-use.ts';
import type { ImageLocks } from '../images/lock.ts';
import { imageFile } from '../layout/sr-folder.ts';
import { findCopySpace, keepHeadroom, requireCopySpace, reserveSpace } from '../space/headroom.ts';
import { changeCatalog, readCatalog } from '../store/catalog.ts';
import type { Progress } from '../tasks/run.ts';
import { type ImageCall, stopAt } from '../trees/fault-points.ts';
import { roundSize } from '../volumes/size.ts';
import { makeFast } from './fast.ts';

/** Milliseconds for all data. */
const limit = 24 * 3_600_000;

/** An image without a parent. */
export interface ImagePlan {
  readonly call: ImageCall;
  /** Names it in messages, such as `the copy of "data"`. */
  readonly what: string;
  readonly format: ImageFormat;
  readonly isFast: boolean;
  readonly size: bigint;
  /** Absent if it reads as zeros. */
  readonly source?: Source;
}

/** A locked chain of images. */
export interface Source {
  readonly folder: string;
  readonly chain: readonly Image[];
  readonly inherit: Inherited;
}

/**
 * Makes an image, and lets `register` add its rows. A failed or cancelled call leaves no file.
 *
 * @throws NumberedError `NoSpace`; PluginError `VolumeTooBig`, `PreallocationFailed`, `ImageToolFailed`; the signal's reason; as changeCatalog.
 */
export async function makeFilledImage<T>(
  sr: AttachedSr,
  locks: ImageLocks,
  plan: ImagePlan,
  progress: Progress,
  register: (database: CatalogWriter, image: Image) => Promise<T> | T,
): Promise<T> {
  const { format } = plan;
  const image: Image = {
    uuid: crypto.randomUUID(),
    format,
    parent: undefined,
    virtualSize: roundSize(plan.size, format),
    physicalSize: 0n,
  };
  await makeEmpty(sr, locks, plan, image, await findNeededSpace(sr, plan, progress.signal));
  try {
    await keepHeadroom(sr.path, progress.signal, (signal) =>
      fill(sr.path, locks, plan, image, { ...progress, signal }),
    );
    stopAt(plan.call, 'filled');
    const filled = { ...image, physicalSize: allocatedSize(imageFile(sr.path, image)) ?? 0n };
    return await changeCatalog(sr, ({ database }) => register(database, filled));
  } catch (error) {
    await removeUnregistered(sr, image);
    throw toStorageError(error, plan.what, sr.path);
  }
}

/** Adds the row of a filled image, in the caller's transaction. */
export function addFilledImage(database: CatalogWriter, folder: string, image: Image): void {
  addImage(database, image);
  removeIntent(database, image);
  reserveSpace(folder, image, 0);
}

/** Adds a new volume with its filled image. */
export function addFilledVolume(database: CatalogWriter, folder: string, row: VolumeRow): void {
  inTransaction(database, () => {
    addFilledImage(database, folder, row.image);
    addVolume(database, row);
    writeVolumeAttribute(imageFile(folder, row.image), row);
  });
}

/** @throws PluginError `CannotCopy` for a format that QEMU's tools do not read and write. */
export function requireKnownToQemu(row: VolumeRow, format: ImageFormat, why: string): void {
  if (formatDriver(format).isKnownToQemu) return;
  throw new PluginError(
    'CannotCopy',
    `The volume ${describeVolume(row)} cannot be copied by the storage, because ${why} ${format}, which only tapdisk reads and writes. Use xe vdi-copy instead.`,
  );
}

async function findNeededSpace(
  sr: AttachedSr,
  { isFast, size, source }: ImagePlan,
  signal: AbortSignal,
): Promise<number> {
  if (isFast || source === undefined) return Number(size);
  const { free } = await readCatalog(sr, ({ database }) => findCopySpace(database, sr.path));
  return sumOf(await estimateCopies([copySourceOf(source.folder, source.chain)], free, true, signal));
}

async function makeEmpty(
  sr: AttachedSr,
  locks: ImageLocks,
  { call, what }: ImagePlan,
  image: Image,
  needed: number,
): Promise<void> {
  await changeCatalog(sr, async ({ database }) => {
    await requireCopySpace(
      database,
      sr.path,
      needed,
      `${what.replace(/^./, (first) => first.toUpperCase())} takes`,
    );
    inTransaction(database, () => {
      addIntent(database, image);
      markLongRunning(database, image);
    });
    stopAt(call, 'intent');
    try {
      await makeImage(sr.path, image, undefined);
    } catch (error) {
      removeIntent(database, image);
      throw error;
    }
    if (!(await locks.acquire(image))) {
      throw new PluginError(
        'VolumeInUse',
        `The new image ${imageFile(sr.path, image)} is locked; repeat the call.`,
      );
    }
    reserveSpace(sr.path, image, needed);
    stopAt(call, 'made');
  });
}

/** The copy comes first, so that no block is written twice. */
async function fill(
  folder: string,
  locks: ImageLocks,
  { source, isFast }: ImagePlan,
  image: Image,
  { signal, report }: Progress,
): Promise<void> {
  const [from] = source?.chain ?? [];
  const share = from === undefined ? 0 : isFast ? 0.5 : 1;
  const file = imageFile(folder, image);
  if (source !== undefined && from !== undefined) {
    waitsFor(`the storage of the SR in ${folder} to take a copy of a volume`, limit);
    // Several threads write out of order. The target already reads as zeros.
    const mode = ['-p', '-n', '--target-is-zero', '-W', '-m', '8', '-f', from.format, '-O', image.format];
    await qemuImg(['convert', ...mode, imageFile(source.folder, from), file], file, {
      inherit: [...source.inherit, ...locks.inherit(image)],
      signal,
      timeout: limit,
      // Without this process, the copy could use up the headroom.
      diesWithUs: true,
      onOutput: reportPercent((done) => report(done * share)),
    });
    syncFile(file);
  }
  if (isFast) await makeFast(folder, image, { signal, report: (done) => report(share + done * (1 - share)) });
}

async function removeUnregistered(sr: AttachedSr, image: Image): Promise<void> {
  try {
    await changeCatalog(sr, ({ database }) => {
      // The failed transaction may have been committed.
      if (findImage(database, image.uuid) === undefined) removeImageFile(sr.path, image);
      removeIntent(database, image);
    });
  } catch (error) {
    log('warning', `files of a failed call in ${sr.path} are not deleted yet: ${messageOf(error)}`);
  }
}
