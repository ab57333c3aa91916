/** Merges the overlay of a running disk into its raw image, which the kernel then serves again; see docs/internals/datapath.md. */
import { renameSync } from 'node:fs';
import { type RunningDisk, withRunningDisk } from '../../datapath/running/index.ts';
import { formatDriver, type Inherited } from '../../formats/index.ts';
import { faultPoint } from '../../src/fault-point.ts';
import { log } from '../../src/posix/log.ts';
import type { AttachedSr } from '../attached/attached.ts';
import { findImage, type Image } from '../catalog/images.ts';
import { addIntent } from '../catalog/intents.ts';
import type { CatalogWriter } from '../catalog/locked.ts';
import { findMergeable, type MergeImages } from '../catalog/mergeable.ts';
import { findVolumeAttribute } from '../catalog/volume-attribute.ts';
import { findWriter } from '../catalog/volumes.ts';
import { writeVolumeAttribute } from '../images/attributes.ts';
import { makeImage } from '../images/files.ts';
import { volumeUri } from '../images/uri.ts';
import { imageFile } from '../layout/sr-folder.ts';
import { reserveForMerge } from '../space/merge-space.ts';
import { guessFreed } from '../space/needed-space.ts';
import { reserveSpace } from '../space/reservations.ts';
import { changeCatalog, readCatalog } from '../store/catalog.ts';
import { recoverLeaf } from '../trees/recover-leaf.ts';
import { removeUnused } from '../trees/running-overlay.ts';
import { lockPair } from '../trees/switch.ts';
import { freezeLeaf } from './freeze-leaf.ts';
import { mergeImages } from './merge.ts';
import { type MergeOptions, type MergeOutcome, markMerging } from './merge-steps.ts';
import { sizeOf } from './work.ts';

/** The most merges before the guest waits. Each takes what the guest has written during the last one. */
const rounds = 3;
/** Bytes of an overlay that needs no further round, and of the largest one for which the guest waits. */
const [small, largest] = [48 << 20, 256 << 20];
/** Milliseconds for which the guest waits for the copy. Emulated hosts need more. */
const copyLimit = Number(process.env.GFS2_SR_RETURN_MS ?? 5_000);

/**
 * Returns a disk to the kernel.
 *
 * @returns `stays` if its users need the process; `busy` if its guest writes too much now.
 * @throws as freezeLeaf and mergeImages.
 */
export async function returnToKernel(
  sr: AttachedSr,
  images: MergeImages,
  options: MergeOptions,
): Promise<MergeOutcome | 'stays'> {
  const { parent, child } = images;
  const row = await readCatalog(sr, ({ database }) => findWriter(database, child.uuid));
  if (row === undefined) return 'gone';
  const uri = volumeUri(sr.path, row);
  if ((await withRunningDisk(uri, async (disk) => disk.returnToKernel !== undefined)) !== true)
    return 'stays';
  // Even a small overlay gets a round. It may have grown, or stand for many zeros.
  for (let round = 0; round < rounds && (round === 0 || sizeOf(sr.path, child) > small); round++) {
    const frozen = await freezeLeaf(sr, images, guessFreed(sr.path, images));
    if (frozen !== 'frozen') return frozen;
    const below = await readCatalog(sr, ({ database }) => findImage(database, child.uuid)?.parent);
    const merged =
      below === undefined ? 'gone' : await mergeImages(sr, { parent: parent.uuid, child: below }, options);
    if (merged !== 'merged') return merged;
  }
  if (sizeOf(sr.path, child) > largest) return 'busy';
  return await changeCatalog(sr, async ({ database }) => {
    const last = findMergeable(database, { parent: parent.uuid, child: child.uuid });
    if (last === undefined || findWriter(database, child.uuid) === undefined) return 'gone';
    const outcome = await withRunningDisk(uri, (disk) => mergeWhileHeld(database, sr, disk, last, options));
    if (outcome !== 'merged') return outcome ?? 'gone';
    faultPoint('return.switched');
    await withRunningDisk(uri, (disk) => recoverLeaf(database, sr.path, disk, last.child));
    return outcome;
  });
}

async function mergeWhileHeld(
  database: CatalogWriter,
  sr: AttachedSr,
  disk: RunningDisk,
  images: MergeImages,
  { signal }: MergeOptions,
): Promise<MergeOutcome> {
  const { parent, child } = images;
  if (disk.returnToKernel === undefined || parent.virtualSize !== child.virtualSize) return 'busy';
  await disk.recover?.();
  using lock = lockPair(database, sr.path, images, ({ uuid }) => uuid === child.uuid);
  if (lock === undefined) return 'busy';
  if (!(await reserveForMerge(database, sr, images))) return 'no-space';
  const empty: Image = { ...child, uuid: crypto.randomUUID() };
  let late: AbortSignal | undefined;
  try {
    addIntent(database, empty);
    await makeImage(sr.path, empty, parent);
    writeVolumeAttribute(imageFile(sr.path, empty), findVolumeAttribute(database, child.uuid));
    markMerging(sr.path, parent);
    faultPoint('return.made');
    await disk.returnToKernel(imageFile(sr.path, parent), async (direct) => {
      late = AbortSignal.timeout(copyLimit);
      await emptyOverlay(sr.path, images, empty, {
        inherit: lock.descriptors,
        direct,
        signal: AbortSignal.any([signal, late]),
      });
    });
    return 'merged';
  } catch (error) {
    if (late?.aborted !== true || error !== late.reason) throw error;
    log(
      'info',
      `the disk of the image ${child.uuid} keeps its overlay, because its guest has written too much meanwhile`,
    );
    return 'busy';
  } finally {
    removeUnused(database, sr.path, [empty]);
    reserveSpace(sr.path, parent, 0);
  }
}

/** The disk has the same content before and after the rename, so the catalog needs no change for it. */
async function emptyOverlay(
  folder: string,
  { parent, child }: MergeImages,
  empty: Image,
  options: { readonly inherit: Inherited; readonly direct: boolean; readonly signal: AbortSignal },
): Promise<void> {
  const [file, { mergeIntoParent }] = [imageFile(folder, child), formatDriver(child.format)];
  if (mergeIntoParent === undefined) throw new RangeError(`${file} cannot be merged.`);
  await mergeIntoParent(file, imageFile(folder, parent), {
    ...options,
    rate: undefined,
    onProgress: () => {},
    isBelowDisk: true,
  });
  faultPoint('return.written');
  renameSync(imageFile(folder, empty), file);
  faultPoint('return.emptied');
}
