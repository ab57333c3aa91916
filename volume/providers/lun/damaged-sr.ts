/** Decides whether a LUN has an SR whose filesystem this cluster may repair. */
import { PluginError } from '../../../src/smapi/errors.ts';
import {
  blockedProtocol,
  filesystemName,
  type Gfs2Superblock,
  splitLockTable,
} from '../../layout/gfs2-superblock.ts';
import type { Label, LabelState } from '../../layout/label.ts';
import { type Content, describeContent } from '../../probe/content.ts';
import { recogniseSr } from './recognise.ts';

export interface DamagedSr {
  /** The label that the LUN has, or must get. */
  readonly label: Label;
  /** A fsck.gfs2 that was started by hand erases the label. */
  readonly hasLostLabel: boolean;
  readonly lockTable: string;
  /** Whether hosts cannot mount the filesystem. */
  readonly isBlocked: boolean;
}

export interface InspectedLun {
  readonly scsiId: string;
  readonly where: string;
  readonly content: Content;
  readonly labelState: LabelState['kind'];
}

/** The second one remains if a fsck.gfs2 that was started by hand is killed. */
const blockedProtocols = [blockedProtocol, 'fsck_dlm'];

/**
 * @param cluster of this host.
 * @param uuid of the SR that the caller expects, if it knows one.
 * @throws PluginError `SRMissing`, `SRIsACopy`, `WrongCluster`.
 */
export function identify(
  { scsiId, where, content, labelState }: InspectedLun,
  cluster: string,
  uuid: string | undefined,
): DamagedSr {
  const superblock = content.kind === 'sr' || content.kind === 'other' ? content.superblock : undefined;
  const hasLostLabel = labelState === 'none' || labelState === 'damaged';
  if (superblock === undefined || !(content.kind === 'sr' || (hasLostLabel && isOfSr(superblock)))) {
    throw new PluginError(
      'SRMissing',
      `The LUN ${scsiId} carries ${describeContent(content)}, so fsck.gfs2 cannot repair an SR there. Check the SCSI id, or restore the LUN from a copy on the array.`,
    );
  }
  const label: Label = content.kind === 'sr' ? content.label : emptyLabel(superblock.uuid, scsiId, cluster);
  const isBlocked = blockedProtocols.includes(superblock.lockProtocol);
  const unblocked = isBlocked ? { ...superblock, lockProtocol: 'lock_dlm' } : superblock;
  const { lockTable } = recogniseSr(
    { kind: 'sr', label, superblock: unblocked },
    { uuid: uuid ?? label.uuid, scsiId, cluster },
    where,
  );
  return { label, hasLostLabel, lockTable, isBlocked };
}

/** Only SR.create names a filesystem after its uuid. */
function isOfSr({ lockTable, uuid }: Gfs2Superblock): boolean {
  return splitLockTable(lockTable).filesystem === filesystemName(uuid);
}

/** The next attach copies the name from the catalog, and the next detach adds the sizes. */
function emptyLabel(uuid: string, scsiId: string, clusterName: string): Label {
  return { uuid, name: '', description: '', clusterName, scsiId, totalSpace: 0n, freeSpace: 0n };
}
