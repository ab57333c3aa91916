import { constants } from 'node:fs';
import { open } from 'node:fs/promises';
import {
  type Copying,
  checkCopy,
  copyImage,
  type EmptyImage,
  type ForeignImage,
  isEmptyImage,
  type OpenImage,
  openImage,
  SourceDigests,
  SourceStates,
  waitForNewTimestamps,
} from '../../formats/foreign/index.ts';
import { childFormat, formatDriver, type ImageFormat } from '../../formats/index.ts';
import { sumOf } from '../../formats/tools/data-size.ts';
import { faultPoint } from '../../src/fault-point.ts';
import { log } from '../../src/posix/log.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { messageOf } from '../../src/text/error-message.ts';
import type { AttachedSr } from '../attached/attached.ts';
import { findCbtMetadata } from '../catalog/cbt-metadata.ts';
import { inTransaction } from '../catalog/database.ts';
import { toStorageError } from '../catalog/errors.ts';
import { addImage, findImage, type Image } from '../catalog/images.ts';
import { addIntent, markLongRunning, removeIntent } from '../catalog/intents.ts';
import type { CatalogReader, CatalogWriter } from '../catalog/locked.ts';
import { findVolumeAttribute } from '../catalog/volume-attribute.ts';
import { addVolume, hasVolume } from '../catalog/volumes.ts';
import { makeFast, makesFastDisks } from '../filled/fast.ts';
import { allocatedSize } from '../images/allocation.ts';
import { writeVolumeAttribute } from '../images/attributes.ts';
import { makeImage, markFrozen, removeImageFile } from '../images/files.ts';
import { describeVolume } from '../images/in-use.ts';
import { ImageLocks } from '../images/lock.ts';
import { imageFile } from '../layout/sr-folder.ts';
import { keepHeadroom, requireCopySpace, reserveSpace } from '../space/headroom.ts';
import { type Catalog, changeCatalog } from '../store/catalog.ts';
import type { Progress } from '../tasks/run.ts';
import { roundSize } from '../volumes/size.ts';
import { chainOf, type ImportTree, type NewVolume } from './form-trees.ts';
import { sourceKeys } from './import-state.ts';

/** A new image for the data of an image of the old SR. */
interface Copy {
  readonly source: ForeignImage;
  readonly image: Image;
}

/**
 * Imports a tree of images with all its volumes. The volumes appear together after all data was copied and compared.
 *
 * The catalog is not locked while data is copied. If this process dies, it leaves images without rows, which the next call removes. Their
 * locks last until the tools that write them have exited.
 *
 * @param needs the bytes that the copy of each image takes, by the files of images.
 * @throws PluginError `CannotImport` if QEMU's tools cannot write the SR's images, `AlreadyImported`; the reason of an aborted signal; as
 * openImage, copyImage, checkCopy and changeCatalog.
 */
export async function importTree(
  sr: AttachedSr,
  tree: ImportTree,
  needs: ReadonlyMap<string, number>,
  progress: Progress,
): Promise<void> {
  using locks = new ImageLocks(sr);
  await waitForNewTimestamps(tree.images);
  const before = new SourceStates();
  for (const { chain } of tree.volumes) await before.read(chain);
  await before.requireUnchanged();
  const isFast = makesFastDisks(sr.path);
  const roots = isFast ? tree.images.filter(({ parent }) => parent === undefined) : [];
  const copies = await makeCopies(
    sr,
    locks,
    tree,
    new Map([...needs, ...roots.map(({ file, size }) => [file, Number(size)] as const)]),
  );
  try {
    const digests = new SourceDigests();
    await keepHeadroom(sr.path, progress.signal, async (signal) => {
      await fillCopies(sr, locks, copies, digests, { ...progress, signal });
      for (const { source, image } of copies) {
        if (roots.includes(source)) await makeFast(sr.path, image, { signal, report: () => {} });
      }
    });
    const volumes: NewVolume[] = [];
    for (const volume of tree.volumes) {
      const keys = sourceKeys(
        await before.read(volume.chain),
        await digests.read(volume.chain, progress.signal),
      );
      volumes.push({ ...volume, keys: { ...volume.keys, ...keys } });
    }
    await before.requireUnchanged();
    await changeCatalog(sr, (catalog) => addRows(catalog, sr.path, volumes, copies));
  } catch (error) {
    await removeCopies(sr, copies);
    throw toStorageError(error, 'an import', sr.path);
  }
}

/** Makes the empty images, each on its parent, and locks them. */
async function makeCopies(
  sr: AttachedSr,
  locks: ImageLocks,
  tree: ImportTree,
  needs: ReadonlyMap<string, number>,
): Promise<readonly Copy[]> {
  return await changeCatalog(sr, async ({ database, imageFormat }) => {
    requireNew(database, tree.volumes);
    const needed = sumOf(tree.images.map(({ file }) => needs.get(file) ?? 0));
    await requireCopySpace(database, sr.path, needed, 'The copy takes');
    const copies = planCopies(tree.images, imageFormat);
    inTransaction(database, () => {
      for (const { image } of copies) {
        addIntent(database, image);
        markLongRunning(database, image);
      }
    });
    faultPoint('import.intent');
    for (const { source, image } of copies) {
      await makeImage(sr.path, image, copies.find((each) => each.image.uuid === image.parent)?.image);
      reserveSpace(sr.path, image, needs.get(source.file) ?? 0);
      if (await locks.acquire(image)) continue;
      throw new PluginError(
        'VolumeInUse',
        `The new image ${imageFile(sr.path, image)} is locked; repeat the command.`,
      );
    }
    faultPoint('import.made');
    return copies;
  });
}

/** @throws PluginError `CannotImport`; as roundSize. */
function planCopies(images: readonly ForeignImage[], rootFormat: ImageFormat): readonly Copy[] {
  if (!formatDriver(rootFormat).isKnownToQemu) {
    throw new PluginError(
      'CannotImport',
      `Disks cannot be imported into an SR with images in ${rootFormat}, which only tapdisk writes; make one with image-format=qcow2.`,
    );
  }
  const copies: Copy[] = [];
  for (const source of images) {
    const parent = copies.find((each) => each.source.file === source.parent)?.image;
    const format = parent === undefined ? rootFormat : childFormat(parent.format);
    const image: Image = {
      uuid: crypto.randomUUID(),
      format,
      parent: parent?.uuid,
      virtualSize: roundSize(source.size, format),
      physicalSize: 0n,
    };
    copies.push({ source, image });
  }
  return copies;
}

/** Copies one image after the other. While it copies one, it compares the last one and makes that durable. */
async function fillCopies(
  sr: AttachedSr,
  locks: ImageLocks,
  copies: readonly Copy[],
  digests: SourceDigests,
  { signal, report }: Progress,
): Promise<void> {
  const sources = new Map(copies.map(({ source }) => [source.file, source]));
  const images = new Map(copies.map(({ image }) => [image.uuid, image]));
  const reportOf = shareProgress(
    copies.map(({ source }) => source),
    report,
  );
  const failed = new AbortController();
  const stop = AbortSignal.any([signal, failed.signal]);
  let finished = Promise.resolve();
  try {
    for (const { source, image } of copies) {
      const file = imageFile(sr.path, image);
      if (isEmptyImage(source)) {
        await makeDurable(file);
        continue;
      }
      const parent = image.parent === undefined ? undefined : images.get(image.parent);
      const onto = parent && { file: imageFile(sr.path, parent), format: parent.format };
      const target = { file, format: image.format, parent: onto };
      const opened = await openImage(chainOf(source, sources));
      const copied = copyImage(opened, target, locks.inherit(image), {
        signal: stop,
        report: reportOf('copied', source),
      });
      // The digest is read during the copy, so that both can share the page cache.
      const digested = digests.read([source], stop);
      finished = finishCopy(opened, target, Promise.all([copied, finished, digested]), {
        signal: stop,
        report: reportOf('checked', source),
      });
      // If this fails, the present copy is aborted for the same reason.
      finished.catch((error: unknown) => failed.abort(error));
      await copied;
      faultPoint('import.copied');
    }
    await finished;
  } finally {
    failed.abort();
    await finished.catch(() => {});
  }
  signal.throwIfAborted();
}

/** The part of an import's time that copying takes. The checks take the rest. */
const copyingShare = 0.6;

/** Combines the progress of all copies and checks into one, from 0 to 1. */
function shareProgress(
  images: readonly ForeignImage[],
  report: (progress: number) => void,
): (part: 'copied' | 'checked', image: ForeignImage) => (progress: number) => void {
  const sum = (some: readonly ForeignImage[]): number =>
    some.reduce((total, { used }) => total + Number(used), 0);
  const all = sum(images) + 1;
  const done = { copied: 0, checked: 0 };
  return (part, image) => {
    const before = sum(images.slice(0, images.indexOf(image)));
    return (progress) => {
      done[part] = before + progress * Number(image.used);
      report((done.copied * copyingShare + done.checked * (1 - copyingShare)) / all);
    };
  };
}

/** Compares a copy with its source and makes it durable, after the same was done for all copies before. */
async function finishCopy(
  opened: OpenImage,
  target: EmptyImage,
  before: Promise<unknown>,
  checking: Copying,
): Promise<void> {
  using source = opened;
  await before;
  await Promise.all([checkCopy(source, target, checking), makeDurable(target.file)]);
}

/** Makes a file durable. Asynchronous, so that the process can receive a cancellation meanwhile. */
async function makeDurable(file: string): Promise<void> {
  await using opened = await open(file, constants.O_RDONLY | constants.O_NOFOLLOW);
  await opened.sync();
}

/** Registers all images and volumes in one transaction. */
function addRows(
  { database }: Catalog<CatalogWriter>,
  folder: string,
  volumes: readonly NewVolume[],
  copies: readonly Copy[],
): void {
  requireNew(database, volumes);
  const written = new Set(volumes.filter(({ readWrite }) => readWrite).map(({ source }) => source.file));
  for (const { source, image } of copies) markFrozen(imageFile(folder, image), !written.has(source.file));
  faultPoint('import.frozen');
  inTransaction(database, () => {
    for (const { image } of copies) {
      addImage(database, { ...image, physicalSize: allocatedSize(imageFile(folder, image)) ?? 0n });
      removeIntent(database, image);
    }
    for (const { source, chain: _, snapshotOf: __, ...volume } of volumes) {
      const image = copies.find((copy) => copy.source.file === source.file)?.image;
      if (image !== undefined) addVolume(database, { ...volume, image, sharable: false, cbtEnabled: false });
    }
    for (const { image } of copies) {
      reserveSpace(folder, image, 0);
      writeVolumeAttribute(imageFile(folder, image), findVolumeAttribute(database, image.uuid));
    }
  });
  faultPoint('import.rows');
}

/** Whether the SR has a volume, or a snapshot whose data was destroyed. */
function isImported(database: CatalogReader, key: string): boolean {
  return hasVolume(database, key) || findCbtMetadata(database, key) !== undefined;
}

/** @throws PluginError `AlreadyImported`, for example if two imports run at once. */
function requireNew(database: CatalogReader, volumes: readonly NewVolume[]): void {
  const found = volumes.find(({ key }) => isImported(database, key));
  if (found === undefined) return;
  throw new PluginError('AlreadyImported', `The disk ${describeVolume(found)} is in the SR already.`);
}

/** Removes the copies of a failed import. If this fails, their intents remain, so the next call removes them. */
async function removeCopies(sr: AttachedSr, copies: readonly Copy[]): Promise<void> {
  try {
    await changeCatalog(sr, ({ database }) => {
      for (const { image } of copies.toReversed()) {
        // The transaction may have succeeded even if it returned an error. Then the image must stay.
        if (findImage(database, image.uuid) === undefined) removeImageFile(sr.path, image);
        removeIntent(database, image);
      }
    });
  } catch (error) {
    log('warning', `cannot remove the images of a failed import in ${sr.path} yet: ${messageOf(error)}`);
  }
}
