/** Keeps a new SR off the LUNs that other SRs of the pool use. */
import { PluginError } from '../../../src/smapi/errors.ts';
import type { ProbeResult } from '../../../src/smapi/interface.ts';
import { messageOf } from '../../../src/text/error-message.ts';
import { hasLun, lunsIn, type PoolSr, withPoolSrs } from '../../xapi/pool-luns.ts';

/** Milliseconds for xapi. */
const limit = 20_000;

/**
 * @param uuid the new SR. xapi has made its PBDs already.
 * @throws PluginError `LunInUse`, which force does not override, also if xapi does not answer.
 */
export async function refuseLunOfOtherSr(scsiId: string, uuid: string): Promise<void> {
  const problem = await withPoolSrs(limit, (srs) =>
    describeUser(
      srs.filter((sr) => sr.uuid !== uuid),
      scsiId,
    ),
  ).catch((error: unknown) => `${describeSilence(error)}. Repeat the call when xapi runs`);
  if (problem === undefined) return;
  throw new PluginError('LunInUse', `No SR can be made on the LUN ${scsiId}: ${problem}.`);
}

/** Makes the rows of a probe incomplete that offer the LUN of an SR for a new one. */
export async function markLunsOfSrs(rows: readonly ProbeResult[]): Promise<readonly ProbeResult[]> {
  if (!rows.some(isOffer)) return rows;
  try {
    return (await withPoolSrs(limit, (srs) => rows.map((row) => mark(row, srs)))) ?? rows;
  } catch (error) {
    return rows.map((row) => {
      const warnings = `${row.extra_info.warnings ?? ''} ${describeSilence(error)}.`.trim();
      return isOffer(row) ? { ...row, extra_info: { ...row.extra_info, warnings } } : row;
    });
  }
}

function isOffer({ complete, sr }: ProbeResult): boolean {
  return complete && sr === undefined;
}

function mark(row: ProbeResult, srs: readonly PoolSr[]): ProbeResult {
  const [scsiId] = lunsIn(row.configuration);
  const problem = isOffer(row) && scsiId !== undefined ? describeUser(srs, scsiId) : undefined;
  if (problem === undefined) return row;
  return { ...row, complete: false, extra_info: { ...row.extra_info, problem } };
}

function describeUser(srs: readonly PoolSr[], scsiId: string): string | undefined {
  const user = srs.find(({ luns }) => hasLun(luns, scsiId));
  if (user === undefined) return undefined;
  return `the ${user.type} SR ${JSON.stringify(user.name)} of this pool uses it. If you do not need its disks, unplug it, and run xe sr-forget uuid=${user.uuid}`;
}

function describeSilence(error: unknown): string {
  return `xapi does not tell whether an SR of this pool uses the LUN (${messageOf(error)})`;
}
