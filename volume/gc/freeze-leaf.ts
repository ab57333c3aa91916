/** Freezes the content of a running disk's leaf, so that it can be merged; see docs/internals/images.md. */
import { withRunningDisk } from '../../datapath/running/index.ts';
import type { AttachedSr } from '../attached/attached.ts';
import type { CatalogWriter } from '../catalog/locked.ts';
import type { MergeImages } from '../catalog/mergeable.ts';
import { findWriter } from '../catalog/volumes.ts';
import { volumeUri } from '../images/uri.ts';
import { hasSpaceToFreeze } from '../space/merge-space.ts';
import { changeCatalog } from '../store/catalog.ts';
import { recoverLeaf } from '../trees/recover-leaf.ts';
import { addOverlayToRunningDisk } from '../trees/running-overlay.ts';
import { canEndBelowDisk } from '../trees/switch.ts';
import type { MergeOutcome } from './merge-steps.ts';
import { listWork, sizeOf } from './work.ts';

type Outcome = 'frozen' | Extract<MergeOutcome, 'busy' | 'gone' | 'no-space'>;

/**
 * Freezes a leaf if there is space for its merge. The merge then ends, no matter how much the guest writes.
 *
 * @param freed the bytes that the merge frees.
 * @returns `busy` if the parent cannot be merged before the disk is shut down.
 * @throws as {@link addEmptyOverlay}.
 */
export async function freezeLeaf(sr: AttachedSr, leaf: MergeImages, freed: number): Promise<Outcome> {
  if (!canEndBelowDisk(sr.path, leaf)) return 'busy';
  return await changeCatalog(sr, async ({ database }) => {
    const images = listWork(database, sr.path).leaves.find(({ child }) => child.uuid === leaf.child.uuid);
    if (images === undefined) return 'gone';
    const held = sizeOf(sr.path, images.child);
    if (!(await hasSpaceToFreeze(database, sr, held, Math.max(0, held - freed)))) return 'no-space';
    return await addEmptyOverlay(database, sr.path, images.child.uuid);
  });
}

/**
 * Adds an empty overlay to a running disk, which freezes the previous content.
 *
 * @throws as withRunningDisk and addOverlayToRunningDisk.
 */
export async function addEmptyOverlay(
  database: CatalogWriter,
  folder: string,
  leaf: string,
): Promise<Outcome> {
  const row = findWriter(database, leaf);
  if (row === undefined) return 'gone';
  const outcome = await withRunningDisk(volumeUri(folder, row), async (disk) => {
    if (disk.isMirrored === true || disk.prepare === undefined) return 'busy' as const;
    const own = await recoverLeaf(database, folder, disk, row.image);
    if (own.uuid !== leaf) return 'gone' as const;
    const frozen = { ...own, uuid: crypto.randomUUID() };
    await addOverlayToRunningDisk(
      database,
      folder,
      disk,
      { leaf: own, frozen },
      { call: 'live-freeze', what: 'a merge', makes: [], rows: () => {} },
    );
    return 'frozen' as const;
  });
  return outcome ?? 'gone';
}
