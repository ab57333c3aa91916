import type { Volume } from '../../src/smapi/interface.ts';
import type { AttachedSr } from '../attached/attached.ts';
import type { CbtMetadataRow } from '../catalog/cbt-metadata.ts';
import type { VolumeRow } from '../catalog/volumes.ts';
import { volumeUri } from '../images/uri.ts';
import { withContentId } from './content-id.ts';
import { contentKey } from './xapi-keys.ts';

/**
 * Converts a volume to a record of SMAPIv3.
 *
 * It has no key `_sm_config_vhd-parent`, because clients take that for the uuid of a VDI, and our parents are no VDIs.
 * Xen Orchestra would report broken chains, and fail to switch off changed block tracking.
 */
export function toVolume(sr: AttachedSr, row: VolumeRow): Volume {
  return {
    key: row.key,
    uuid: row.key,
    name: row.name,
    description: row.description,
    read_write: row.readWrite,
    sharable: row.sharable,
    virtual_size: row.image.virtualSize,
    physical_utilisation: row.image.physicalSize,
    uri: [volumeUri(sr.path, row)],
    keys: withContentId(row),
    cbt_enabled: row.cbtEnabled,
    ...(row.cbtEnabled && !row.readWrite ? { volume_type: ['Data_and_CBT_Metadata', null] } : {}),
  };
}

/** Converts a snapshot without data to a record of SMAPIv3. It has no URI, because no datapath can attach it. */
export function toCbtVolume(row: CbtMetadataRow): Volume {
  return {
    key: row.key,
    uuid: row.key,
    name: row.name,
    description: row.description,
    read_write: false,
    sharable: false,
    virtual_size: row.virtualSize,
    physical_utilisation: row.physicalSize,
    uri: [],
    // No other volume has this content id, so xapi never uses the snapshot as the base of a copy.
    keys: { ...row.keys, [contentKey]: `without data: ${row.key}` },
    cbt_enabled: true,
    volume_type: ['CBT_Metadata', null],
  };
}
