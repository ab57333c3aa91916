import { isUuid } from '../../src/uuid.ts';
import { bootCloneOf } from '../catalog/boot-keys.ts';
import { limitsOf } from '../catalog/limit-keys.ts';
import { writtenInMove } from '../catalog/move-keys.ts';
import type { VolumeRow } from '../catalog/volumes.ts';
import { imageFile } from '../layout/sr-folder.ts';

/**
 * Returns the URI of a volume's disk for datapath plugins. It consists of the image format and the absolute path of
 * the image, with each name percent-encoded.
 *
 * The parameter `disk` is the key of the volume, because the volume may get another image while the URI is in use.
 * `move` names a migration whose two volumes are not joined yet. `identity` names the disk for which a clone
 * stands in, so that its guest sees the same disk at each boot. A snapshot only passes its limits on to its clones,
 * because they would slow a backup.
 */
export function volumeUri(folder: string, { key, image, sharable, readWrite, keys }: VolumeRow): string {
  const path = imageFile(folder, image).split('/').map(encodeURIComponent).join('/');
  const move = keys[writtenInMove];
  // Every client can set the key.
  const identity = isUuid(keys[bootCloneOf] ?? '') ? `&identity=${keys[bootCloneOf]}` : '';
  const limits = Object.entries(readWrite ? limitsOf(keys) : {}).map(([kind, value]) => `&${kind}=${value}`);
  return `${image.format}+file://${path}?${sharable ? 'sharable=true&' : ''}disk=${key}${move === undefined ? '' : `&move=${move}`}${identity}${limits.join('')}`;
}
