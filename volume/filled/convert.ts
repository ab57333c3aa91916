/** Makes a stopped disk fast or thin. The volume keeps its key and its snapshots. */
import { fastFormat, thinFormat } from '../../formats/index.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import type { AttachedSr } from '../attached/attached.ts';
import { type Image, listChain } from '../catalog/images.ts';
import { limitsOf } from '../catalog/limit-keys.ts';
import type { CatalogReader } from '../catalog/locked.ts';
import { setVolumeImage, type VolumeRow } from '../catalog/volumes.ts';
import { allocatedSize } from '../images/allocation.ts';
import { checkChain, imageMissing } from '../images/chain.ts';
import { describeVolume } from '../images/in-use.ts';
import { ImageLocks } from '../images/lock.ts';
import { imageFile } from '../layout/sr-folder.ts';
import { keepHeadroom, requireCopySpace } from '../space/headroom.ts';
import { changeCatalog, readCatalog } from '../store/catalog.ts';
import type { Progress } from '../tasks/run.ts';
import { changeTree } from '../trees/tree-change.ts';
import { getVolume, requireWritable } from '../volumes/base.ts';
import { findBootClone } from '../volumes/boot-clone.ts';
import { findFastRoot, makeFast, notePhysicalSize } from './fast.ts';
import { addFilledImage, type ImagePlan, makeFilledImage, requireKnownToQemu } from './filled-image.ts';

export const diskTypes = ['fast', 'thin'] as const;
export type DiskType = (typeof diskTypes)[number];

/** `copied`: the disk no longer shares images with its snapshots. */
export type Converted = 'unchanged' | 'allocated' | 'copied';

/**
 * Converts a volume. No disk can start on it meanwhile. If this process dies, the volume is as before or converted.
 *
 * @throws PluginError `VolumeInUse`, `ReadOnlyVolume`, `SharableVolume`, `CannotCopy`, `LimitsUnsupported`; as makeFilledImage.
 */
export async function convertVolume(
  sr: AttachedSr,
  key: string,
  type: DiskType,
  progress: Progress,
): Promise<Converted> {
  using locks = new ImageLocks(sr);
  const found = await changeCatalog(sr, async ({ database }) => {
    const row = getVolume(database, key);
    requireConvertible(row, type);
    const chain = listChain(database, row.image);
    if (isOfType(database, sr.path, chain, type)) return undefined;
    const clone = findBootClone(database, row);
    if (clone !== undefined) await locks.acquireVolume(clone, 'it is converted');
    if (!(await locks.acquireVolume(row, 'it is converted')))
      throw imageMissing(imageFile(sr.path, row.image));
    checkChain(sr.path, chain);
    return { row, chain };
  });
  if (found === undefined) return 'unchanged';
  const { row, chain } = found;
  const what = `the ${type} copy of ${describeVolume(row)}`;
  if (type === 'fast' && row.image.format === fastFormat) {
    await allocate(sr, row, progress);
    return 'allocated';
  }
  const plan: ImagePlan = {
    call: 'convert',
    what,
    format: type === 'fast' ? fastFormat : thinFormat,
    isFast: type === 'fast',
    size: row.image.virtualSize,
    source: { folder: sr.path, chain, inherit: locks.inherit(row.image) },
  };
  await makeFilledImage(sr, locks, plan, progress, async (database, image) => {
    // Limits need no lock of the image.
    requireConvertible(getVolume(database, key), type);
    await changeTree(database, sr.path, locks, {
      call: 'convert',
      what,
      makes: [],
      // Freeze the image, because a process may still open it by its old URI.
      freezes: [row.image],
      adopts: [image],
      drops: [row.image],
      rows() {
        addFilledImage(database, sr.path, image);
        setVolumeImage(database, key, image.uuid);
      },
    });
  });
  return 'copied';
}

function requireConvertible(row: VolumeRow, type: DiskType): void {
  requireWritable(row, 'converted');
  requireKnownToQemu(row, row.image.format, 'it is in');
  if (type === 'thin' && row.sharable) {
    throw new PluginError(
      'SharableVolume',
      `The volume ${describeVolume(row)} is sharable, so it must stay raw.`,
    );
  }
  if (type === 'fast' && Object.keys(limitsOf(row.keys)).length > 0) {
    throw new PluginError(
      'LimitsUnsupported',
      `The volume ${describeVolume(row)} has limits, and a fast disk can have none. Run gfs2-sr volume limit ${row.key} --requests none --bytes none first.`,
    );
  }
}

/** A fast disk with an overlay does not run in the kernel, and one that has lost space is not fast everywhere. */
function isOfType(database: CatalogReader, folder: string, chain: readonly Image[], type: DiskType): boolean {
  const [image] = chain;
  if (type === 'thin') return chain.at(-1)?.format === thinFormat;
  return (
    image?.format === fastFormat &&
    findFastRoot(database, folder, image) !== undefined &&
    lacking(folder, image) <= 0
  );
}

async function allocate(sr: AttachedSr, row: VolumeRow, progress: Progress): Promise<void> {
  const what = `The fast disk ${describeVolume(row)} takes`;
  await readCatalog(sr, ({ database }) =>
    requireCopySpace(database, sr.path, lacking(sr.path, row.image), what),
  );
  await keepHeadroom(sr.path, progress.signal, (signal) =>
    makeFast(sr.path, row.image, { ...progress, signal }),
  );
  await notePhysicalSize(sr, row.image);
}

function lacking(folder: string, image: Image): number {
  return Number(image.virtualSize - (allocatedSize(imageFile(folder, image)) ?? 0n));
}
