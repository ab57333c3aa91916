/** Names the snapshots and the VMs that keep a full SR from freeing space. */
import { formatSize } from '../../src/size.ts';
import { findImage, type Image, listChildren } from '../catalog/images.ts';
import type { CatalogReader } from '../catalog/locked.ts';
import { canMergeLive, type MergeImages } from '../catalog/mergeable.ts';
import { type BareVolume, listBareVolumes } from '../catalog/volumes.ts';
import { describeVolume } from '../images/in-use.ts';
import { guessFreed } from './needed-space.ts';

/** A step that an admin can take. */
export interface Remedy {
  /** Such as `destroy the snapshot …`. */
  readonly action: string;
  /** The merge that the step allows, or the bytes that it frees at once. */
  readonly effect: MergeImages | number;
}

/** The most remedies whose images are read, and the most that a message names. */
const [mostMeasured, mostNamed] = [200, 5];
/** Bytes. */
const worthNaming = 1 << 20;

/** Lists the snapshots whose removal frees space. */
export function listSnapshotRemedies(database: CatalogReader): readonly Remedy[] {
  const byImage = Map.groupBy(listBareVolumes(database), ({ image }) => image.uuid);
  /** The bytes of an image, and of the ancestors that only this image needs. */
  const sizeWithAncestors = (image: Image): number => {
    const parent = image.parent === undefined ? undefined : findImage(database, image.parent);
    const goes =
      parent !== undefined && !byImage.has(parent.uuid) && listChildren(database, parent.uuid).length === 1;
    return Number(image.physicalSize) + (goes ? sizeWithAncestors(parent) : 0);
  };
  return [...byImage.values()].flatMap((volumes): Remedy[] => {
    const [{ image, readWrite }] = volumes as [BareVolume];
    const [child, ...others] = listChildren(database, image.uuid);
    if (readWrite || others.length > 0) return [];
    const action = `destroy the snapshot ${volumes.map(describeVolume).join(' and ')}`;
    if (child === undefined) return [{ action, effect: sizeWithAncestors(image) }];
    const isOffline = !canMergeLive({ parent: image, child });
    return [
      { action: isOffline ? `${action}, and shut its VM down` : action, effect: { parent: image, child } },
    ];
  });
}

/** The remedy for a merge that must wait for the end of some disks. */
export function shutdownRemedy(disks: readonly BareVolume[], images: MergeImages): Remedy {
  const more = disks.length > mostNamed ? ` and of ${disks.length - mostNamed} more` : '';
  return {
    action: `shut down the VM of the disk ${disks.slice(0, mostNamed).map(describeVolume).join(' and of ')}${more}`,
    effect: images,
  };
}

/**
 * Says in a sentence which steps free enough space.
 *
 * @param lacking the bytes that paused disks need to resume.
 * @param usable the bytes that a merge may take meanwhile.
 */
export function advise(folder: string, remedies: readonly Remedy[], lacking: number, usable: number): string {
  const sizeOf = ({ effect }: Remedy): number =>
    typeof effect === 'number' ? effect : Number(effect.parent.physicalSize);
  const measured = remedies
    .toSorted((a, b) => sizeOf(b) - sizeOf(a))
    .slice(0, mostMeasured)
    .map(({ action, effect }) => {
      if (typeof effect === 'number') return { action, freed: effect, needed: 0 };
      const freed = guessFreed(folder, effect);
      return { action, freed, needed: Number(effect.child.physicalSize) - freed };
    })
    .filter(({ freed }) => freed >= worthNaming)
    .toSorted((a, b) => b.freed - a.freed);
  const steps: string[] = [];
  let sum = 0;
  for (const { action, freed, needed } of measured) {
    if (sum >= lacking || steps.length === mostNamed) break;
    if (needed > usable + sum) continue;
    steps.push(`${action}, for about ${formatSize(BigInt(Math.round(freed)))}`);
    sum += freed;
  }
  if (steps.length === 0)
    return 'No snapshot and no shutdown of a VM would free space: destroy disks, or grow the SR.';
  const rest =
    sum >= lacking ? '' : ' That is not enough: also destroy other snapshots or disks, or grow the SR.';
  return `To free space, ${steps.join('; ')}.${rest}`;
}
