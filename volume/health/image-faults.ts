/** Describes the damaged images of an SR, and the merges that keep failing, as far as this host has met them. Reads no image. */
import { parse } from 'node:path';
import { listDamagedDisks, listNotedDamage } from '../../datapath/running/index.ts';
import type { AttachedSr } from '../attached/attached.ts';
import { findImage, listWithDescendants } from '../catalog/images.ts';
import type { CatalogReader } from '../catalog/locked.ts';
import { listBareVolumes } from '../catalog/volumes.ts';
import { describeVolume } from '../images/in-use.ts';
import { readGcNotes } from '../store/gc-notes.ts';
import { ofSr } from './running-disks.ts';

export interface ImageFault {
  readonly kind: 'damage' | 'coalescing';
  /** The uuid of the image. */
  readonly image: string;
  readonly sentence: string;
}

/** One failure can be bad luck. */
const failuresInARow = 2;
const mostNamed = 3;

export function listImageFaults(
  database: CatalogReader,
  sr: Pick<AttachedSr, 'path' | 'uuid'>,
): readonly ImageFault[] {
  // For a running disk, its own report counts.
  const byPath = new Map([...listNotedDamage(), ...listDamagedDisks()].map((each) => [each.path, each]));
  const damage = ofSr(sr, [...byPath.values()])
    .map(({ path, sentence }) => ({ image: parse(path).name, sentence }))
    .filter(({ image }) => findImage(database, image) !== undefined);
  const failing = Object.entries(readGcNotes(sr.uuid).failures).filter(
    ([image, { count, why }]) =>
      count >= failuresInARow &&
      findImage(database, image) !== undefined &&
      !damage.some(({ sentence }) => sentence === why),
  );
  // Several disks can meet the same fault below them.
  const damaged = [...Map.groupBy(damage, ({ sentence }) => sentence)].map(
    ([sentence, found]): ImageFault => {
      const images = found.map(({ image }) => image).sort();
      return {
        kind: 'damage',
        image: images[0] ?? '',
        sentence: `Damage affects ${nameVolumes(database, images)}. ${sentence}`,
      };
    },
  );
  return [
    ...damaged,
    ...failing.map(
      ([image, { count, why }]): ImageFault => ({
        kind: 'coalescing',
        image,
        sentence: `Coalescing below ${nameVolumes(database, [image])} has failed ${count} times in a row, so its space stays taken. ${why}`,
      }),
    ),
  ];
}

/** Names the volumes that build on some images, disks before snapshots. */
function nameVolumes(database: CatalogReader, images: readonly string[]): string {
  const above = new Set(
    images.flatMap((image) => listWithDescendants(database, image)).map(({ uuid }) => uuid),
  );
  const volumes = listBareVolumes(database)
    .filter(({ image }) => above.has(image.uuid))
    .toSorted((a, b) => Number(b.readWrite) - Number(a.readWrite));
  if (volumes.length === 0) return 'no volume';
  const more = volumes.length > mostNamed ? ` and ${volumes.length - mostNamed} more` : '';
  return `the volume${volumes.length > 1 ? 's' : ''} ${volumes.slice(0, mostNamed).map(describeVolume).join(', ')}${more}`;
}
