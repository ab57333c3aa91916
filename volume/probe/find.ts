/** Finds the units that a device-config names, over all their paths. See takeInventory. */

import { formatPortal } from '../../src/iscsi/portal.ts';
import { meansScsiId } from '../../src/scsi-id.ts';
import { NumberedError, PluginError } from '../../src/smapi/errors.ts';
import type { IscsiConfig } from '../config/device-config.ts';
import { enumerate, sentenceOf, sentences, toProbeError } from './failures.ts';
import { type Inventory, takeInventory } from './inventory.ts';
import { likelyMistakes } from './likely-mistakes.ts';
import { groupUnits, type Unit } from './units.ts';

/**
 * Finds the units of the targets in `config`, or of all targets if it names none. With a SCSI id, finds only
 * its unit. Several units with one SCSI id are duplicates that hosts cannot distinguish.
 *
 * @returns at least one unit.
 * @throws NumberedError 140, 141, 68, 107.
 * @throws PluginError for all other failures.
 */
export async function findUnits(
  config: IscsiConfig,
  initiatorName: string,
  signal: AbortSignal,
): Promise<{ readonly units: readonly Unit[]; readonly inventory: Inventory }> {
  const inventory = await takeInventory(config, initiatorName, signal);
  if (inventory.targets.length === 0) {
    if (inventory.failures.length === 0) throw noTargets(config, initiatorName);
    throw toProbeError(inventory.failures, initiatorName, likelyMistakes(config));
  }
  const units = groupUnits(inventory.luns);
  if (units.length === 0) throw noLuns(inventory, initiatorName);
  const chosen = config.scsiId === undefined ? units : withScsiId(units, config.scsiId);
  if (chosen.length === 0) throw noSuchLun(inventory, units, likelyMistakes(config));
  return { units: chosen, inventory };
}

/** Prefers the exact id, because two LUNs may report ids that differ only in their spelling. */
function withScsiId(units: readonly Unit[], scsiId: string): readonly Unit[] {
  const exact = units.filter(({ luns: [lun] }) => lun.identity?.id === scsiId);
  return exact.length > 0 ? exact : units.filter(({ luns: [lun] }) => meansScsiId(scsiId, lun.identity?.id));
}

/** The error for portals that answer but offer no target. */
export function noTargets({ portals }: IscsiConfig, initiatorName: string): Error {
  return new PluginError(
    'NoTargets',
    `${enumerate(portals.map(formatPortal))} offers no target to ${initiatorName}; let this host in on the array.`,
  );
}

function noLuns({ targets, failures }: Inventory, initiatorName: string): Error {
  const also = failures.length === 0 ? '' : ` (${sentences(failures)})`;
  return new NumberedError(
    107,
    'NoLuns',
    `${enumerate(targets)} shows no disk to ${initiatorName}; map a LUN to this host on the array${also}.`,
  );
}

/** The message does not repeat an unknown SCSI id, because users may have typed a secret there. */
function noSuchLun({ targets, failures }: Inventory, units: readonly Unit[], remark: string): Error {
  const luns = units.flatMap((unit) => unit.luns);
  const ids = [...new Set(luns.flatMap(({ identity }) => (identity === undefined ? [] : [identity.id])))];
  const shown = ids.length > 8 ? `${ids.slice(0, 8).join(', ')} and ${ids.length - 8} more` : ids.join(', ');
  const problems = [...luns.flatMap(({ problem }) => problem ?? []), ...failures.map(sentenceOf)];
  const also = problems.length === 0 ? '' : ` (${[...new Set(problems)].slice(0, 4).join('; ')})`;
  return new NumberedError(
    107,
    'NoSuchLun',
    `No LUN of ${enumerate(targets)} has the SCSI id that ScsiId says${remark}; they have ${shown === '' ? 'none' : shown}${also}.`,
  );
}
