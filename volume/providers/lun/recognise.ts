/** Checks that a LUN carries the SR to attach. */
import { PluginError } from '../../../src/smapi/errors.ts';
import { blockedProtocol, splitLockTable } from '../../layout/gfs2-superblock.ts';
import type { Label } from '../../layout/label.ts';
import { type Content, describeContent } from '../../probe/content.ts';

/** The SR to attach. */
export interface ExpectedSr {
  readonly uuid: string;
  readonly scsiId: string;
  /** The cluster of this host. */
  readonly cluster: string;
}

/** An SR that this host may mount. */
export interface RecognisedSr {
  readonly label: Label;
  /** The lock table of its filesystem. */
  readonly lockTable: string;
}

/**
 * Recognises an SR by its label and superblock. Accepts an SR that is being destroyed, so that SR.destroy can
 * complete.
 *
 * @param where the path that was read, such as `/dev/sdb`.
 * @throws PluginError `SRMissing`, `SRIsACopy`, `SRBlocked`, `WrongCluster`.
 */
export function recogniseSr(content: Content, expected: ExpectedSr, where: string): RecognisedSr {
  const { uuid, scsiId, cluster } = expected;
  const destroying = content.kind === 'unfinished' && content.label?.state === 'destroying';
  if ((content.kind !== 'sr' && !destroying) || content.label === undefined) {
    const next =
      content.kind === 'unfinished'
        ? 'run SR.create again, or choose another LUN'
        : content.kind === 'other' && content.superblock?.uuid === uuid
          ? `write its label again with gfs2-sr sr fsck ${uuid} --yes`
          : 'choose its LUN';
    throw missing(expected, where, describeContent(content), next);
  }
  const { label, superblock } = content;
  if (label.uuid !== uuid) throw missing(expected, where, describeContent(content), 'choose its LUN');
  if (superblock?.uuid !== uuid) {
    throw missing(
      expected,
      where,
      `${describeContent(content)}, whose filesystem is gone`,
      'run SR.create again, or choose another LUN',
    );
  }
  if (label.scsiId !== scsiId) {
    throw new PluginError(
      'SRIsACopy',
      `The LUN ${scsiId} (${where}) is a copy of SR "${label.name}" (${uuid}), which lives on LUN ${label.scsiId}. Attach that LUN. If it no longer exists, run gfs2-sr sr adopt for this copy.`,
    );
  }
  if (superblock.lockProtocol === blockedProtocol) {
    throw new PluginError(
      'SRBlocked',
      `The SR "${label.name}" (${uuid}) is blocked for the repair of its filesystem. If no repair runs, start one: gfs2-sr sr fsck ${uuid} --yes`,
    );
  }
  const table = splitLockTable(superblock.lockTable);
  if (superblock.lockProtocol !== 'lock_dlm' || table.cluster !== cluster) {
    const whose =
      superblock.lockProtocol === 'lock_dlm'
        ? `belongs to cluster "${table.cluster}"`
        : `has the lock protocol ${superblock.lockProtocol}, so it belongs to a single host`;
    throw new PluginError(
      'WrongCluster',
      `The SR "${label.name}" (${uuid}) ${whose}, and this host to cluster "${cluster}". Attach it on a host of its own cluster. If that cluster is gone, run gfs2-sr sr adopt.`,
    );
  }
  return { label, lockTable: superblock.lockTable };
}

function missing({ uuid, scsiId }: ExpectedSr, where: string, carries: string, next: string): PluginError {
  return new PluginError(
    'SRMissing',
    `The SR ${uuid} is not on the LUN ${scsiId} (${where}), which carries ${carries}; ${next}.`,
  );
}
