/** SR.probe with `provider=iscsi`. */

import { readInitiatorName } from '../../../src/iscsi/initiator-name.ts';
import type { ProbeResult } from '../../../src/smapi/interface.ts';
import { type IscsiConfig, parseDeviceConfig } from '../../config/device-config.ts';
import { discover, mergeTargets } from '../../probe/discovery.ts';
import { sentenceOf, toProbeError } from '../../probe/failures.ts';
import { findUnits, noTargets } from '../../probe/find.ts';
import { likelyMistakes } from '../../probe/likely-mistakes.ts';
import { targetRow, unitRows } from '../../probe/results.ts';
import type { Configuration } from '../driver/index.ts';

/** Milliseconds for a whole probe; more than any single step may take. */
const deadline = 60_000;

/**
 * Answers SR.probe by the content of the device-config:
 *
 * - With portals alone: a row for each target.
 * - With targets: a row for each of their LUNs.
 * - With a SCSI id: the row of that LUN, and the SR on it.
 *
 * Nothing is written or mounted, and the kernel does not log in.
 *
 * @param initiatorName the name by which the array grants access.
 * @throws NumberedError 140 (host name), 141 (cannot connect), 68 (login or CHAP), 107 (no such LUN, or none
 * at all).
 * @throws PluginError for all other failures.
 */
export async function probeArray(
  configuration: Configuration,
  initiatorName = readInitiatorName(),
): Promise<readonly ProbeResult[]> {
  const config = parseDeviceConfig(configuration);
  if (config.provider !== 'iscsi') throw new TypeError('not a device-config of provider=iscsi');
  const signal = AbortSignal.timeout(deadline);
  return config.iqns.length === 0 && config.scsiId === undefined
    ? await probeTargets(configuration, config, initiatorName, signal)
    : await probeLuns(configuration, config, initiatorName, signal);
}

async function probeTargets(
  configuration: Readonly<Record<string, string>>,
  config: IscsiConfig,
  initiatorName: string,
  signal: AbortSignal,
): Promise<readonly ProbeResult[]> {
  const { answers, failures, warnings } = await discover(config, initiatorName, signal);
  const errors = failures.map(({ error }) => error);
  if (answers.length === 0) throw toProbeError(errors, initiatorName, likelyMistakes(config));
  const targets = mergeTargets(answers);
  if (targets.length === 0) throw noTargets(config, initiatorName);
  const allWarnings = [...warnings, ...errors.map(sentenceOf)];
  return targets.map((target) => targetRow(configuration, target, allWarnings));
}

async function probeLuns(
  configuration: Readonly<Record<string, string>>,
  config: IscsiConfig,
  initiatorName: string,
  signal: AbortSignal,
): Promise<readonly ProbeResult[]> {
  const { units, inventory } = await findUnits(config, initiatorName, signal);
  const context = {
    targets: mergeTargets(inventory.answers),
    warnings: inventory.warnings,
    chosen: config.scsiId !== undefined,
  };
  return units.flatMap((unit) => unitRows(configuration, unit, context));
}
