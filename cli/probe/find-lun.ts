import { findScsiIdMistake, meansScsiId } from '../../src/scsi-id.ts';
import type { ProbeResult } from '../../src/smapi/interface.ts';

/**
 * The LUN that a person means, by its number or its SCSI id.
 *
 * @throws Error naming the LUNs that there are.
 */
export function findLun(rows: readonly ProbeResult[], lun: number | string): ProbeResult {
  const found = rows.find(({ configuration, extra_info }) =>
    typeof lun === 'number' ? extra_info.LUN === String(lun) : meansScsiId(lun, configuration.ScsiId),
  );
  if (found !== undefined) return found;
  const there = rows.map(({ configuration, extra_info }) =>
    typeof lun === 'number' ? extra_info.LUN : configuration.ScsiId,
  );
  const mistake = typeof lun === 'number' ? undefined : findScsiIdMistake(lun);
  const remark = mistake === undefined ? '' : ` (that ${mistake})`;
  throw new Error(`the target shows no LUN ${lun} to this machine${remark}; it shows ${there.join(', ')}`);
}

/** The only LUN, or the only one that is free for an SR; undefined where a person has to choose. */
export function onlyLun(rows: readonly ProbeResult[]): ProbeResult | undefined {
  const free = rows.filter(
    ({ complete, sr, extra_info }) => complete && sr === undefined && extra_info.carries === 'nothing',
  );
  const [only, ...others] = rows.length === 1 ? rows : free;
  return others.length === 0 ? only : undefined;
}
