/** Common steps of calls that create a volume. */
import { childFormat } from '../../formats/index.ts';
import type { Volume } from '../../src/smapi/interface.ts';
import { nameBasedUuid } from '../../src/uuid.ts';
import type { AttachedSr } from '../attached/attached.ts';
import type { Image } from '../catalog/images.ts';
import { limitKeys } from '../catalog/limit-keys.ts';
import type { CatalogReader } from '../catalog/locked.ts';
import { findVolume, type VolumeRow } from '../catalog/volumes.ts';
import { toVolume } from './record.ts';
import { typeKey } from './xapi-keys.ts';

/** Gives a new volume a random key. */
export function newVolume(row: Omit<VolumeRow, 'key'>): VolumeRow {
  return { ...row, key: crypto.randomUUID() };
}

/** The namespace in which xapi and its scripts make the UUID of an SR's metadata backup. */
const backupNamespace = 'e93e0639-2bdb-4a59-8b46-352b3f408c19';
const backupName = 'Pool Metadata Backup';

/**
 * The key of a new volume. `xe-backup-metadata` and `xe-restore-metadata` find the pool's metadata only on a disk
 * with a fixed UUID. With another key, each backup would create one more disk.
 */
export function chooseKey(database: CatalogReader, sr: AttachedSr, name: string): string {
  const fixed = name === backupName ? nameBasedUuid(backupNamespace, sr.uuid) : undefined;
  return fixed !== undefined && findVolume(database, fixed) === undefined ? fixed : crypto.randomUUID();
}

/** Describes a new child of an image, for a disk of the same size. */
export function newLeaf(parent: Image): Image {
  return {
    uuid: crypto.randomUUID(),
    format: childFormat(parent.format),
    parent: parent.uuid,
    virtualSize: parent.virtualSize,
    physicalSize: 0n,
  };
}

/**
 * Returns the keys that a copy of a volume inherits: the limits, and the type, because xapi does not set it for a clone.
 * All other keys are about one volume, such as the clone on which its VM runs.
 */
export function inheritedKeys({ keys }: VolumeRow): Readonly<Record<string, string>> {
  const limits = Object.entries(keys).filter(([name]) => Object.values(limitKeys).includes(name));
  return { [typeKey]: keys[typeKey] || 'user', ...Object.fromEntries(limits) };
}

/** Returns the keys of a snapshot whose data was destroyed. xapi sets the new type only after the call. */
export function metadataKeys({ keys }: VolumeRow): Readonly<Record<string, string>> {
  return { ...keys, [typeKey]: 'cbt_metadata' };
}

/** Returns the record of a volume that was just created. */
export function statNew(database: CatalogReader, sr: AttachedSr, key: string): Volume {
  return toVolume(sr, findVolume(database, key) as VolumeRow);
}
