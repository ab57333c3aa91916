/**
 * The rules of a tree of images. A change checks them for the images that it touches, before it commits. So a fault of the program
 * fails one call, and does not cost data. Other images are left out, because a damaged tree must stay removable.
 */
import { PluginError } from '../../src/smapi/errors.ts';
import { findImage, type Image, isNeeded, listChain, listChildren } from '../catalog/images.ts';
import type { CatalogReader } from '../catalog/locked.ts';
import type { MergeImages } from '../catalog/mergeable.ts';
import { findWriter, hasVolumeOn } from '../catalog/volumes.ts';

/**
 * For an image that is new, or has got another parent.
 *
 * @throws PluginError `TreeInvalid`, `CatalogDamaged`.
 */
export function assertPlaced(database: CatalogReader, uuid: string): void {
  const image = findImage(database, uuid);
  if (image === undefined) return;
  const [, parent] = listChain(database, image);
  assert(isNeeded(database, uuid), image, 'has neither a volume nor a child');
  assert(parent?.uuid === image.parent, image, 'builds on an image that is gone');
  assert(
    parent === undefined || findWriter(database, parent.uuid) === undefined,
    image,
    'builds on an image that a volume writes to',
  );
}

/**
 * For a parent that takes the place of its child. It has the child's data by then, so nothing else may read it.
 *
 * @throws PluginError `TreeInvalid`.
 */
export function assertMerged(database: CatalogReader, { parent, child }: MergeImages): void {
  const children = listChildren(database, parent.uuid).map(({ uuid }) => uuid);
  assert(
    children.length === 1 && children[0] === child.uuid,
    parent,
    'is merged although it has another child',
  );
  assert(!hasVolumeOn(database, parent.uuid), parent, 'is merged although it has a volume');
}

function assert(holds: boolean, { uuid }: Image, fault: string): void {
  if (holds) return;
  throw new PluginError(
    'TreeInvalid',
    `A change was refused, because then the image ${uuid} ${fault}. Run gfs2-sr sr check, and report this.`,
  );
}
