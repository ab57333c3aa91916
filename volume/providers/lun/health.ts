/** Judges the storage below an SR by the kernel and the cluster, without any I/O to the storage. */

import type { PathsHealth } from '../../../scsi/disks/paths.ts';
import { readArraySpace } from '../../../src/array-space.ts';
import { PluginError } from '../../../src/smapi/errors.ts';
import type { Health } from '../../../src/smapi/interface.ts';
import type { AttachedSr } from '../../attached/attached.ts';
import type { Space, StorageHealth } from '../driver/index.ts';
import type { LunUse } from '../driver/transport.ts';
import { explainWait, isWithdrawn } from './gfs2-state.ts';
import { findLunUse, noteLunUse } from './lun-use.ts';
import { findMount } from './mounts.ts';
import { transportOf } from './transports.ts';

/** The facts for the judgement. */
export interface StorageState {
  readonly mounted: boolean;
  readonly withdrawn: boolean;
  /** The reason why the lock manager waits, without a full stop. */
  readonly waits: string | undefined;
  readonly paths: Omit<PathsHealth, 'expected'>;
  /** The time since which no path has worked, in ISO format. */
  readonly unreachableSince: string | undefined;
}

/** Translates a state into xapi's terms. Xapi scans only SRs that are Healthy. */
export function judge(state: StorageState): { readonly health: Health; readonly usable: boolean } {
  const { mounted, withdrawn, waits, paths, unreachableSince } = state;
  if (withdrawn) {
    const why = 'the kernel has cut its filesystem off after an error (gfs2 withdraw)';
    return unusable(
      'Unavailable',
      `This host must be reset to use the SR again: ${why}. If that happens again, repair the filesystem: gfs2-sr help sr fsck`,
    );
  }
  if (!mounted)
    return unusable('Unreachable', 'The SR is not mounted on this host any more; attach it again.');
  const lost = paths.lost.join('; ');
  if (paths.working === 0) {
    const since = unreachableSince === undefined ? '' : ` since ${unreachableSince}`;
    const wait = waits === undefined ? '' : `; besides, ${lowerFirst(waits)}`;
    const what =
      paths.idle === 0
        ? `No path to the LUN works${since}, and I/O waits for one`
        : `This host uses only one path to the LUN, because multipathd did not run when the SR was attached. That path does not work${since}, and I/O waits for it`;
    return unusable('Unreachable', `${what}: ${lost === '' ? 'the kernel has none' : lost}${wait}.`);
  }
  if (waits !== undefined) return unusable('Recovering', `The SR waits: ${lowerFirst(waits)}.`);
  if (lost === '') return { health: ['Healthy', ''], usable: true };
  return { health: ['Healthy', `Some paths to the LUN do not work: ${lost}.`], usable: true };
}

function unusable(kind: Health[0], sentence: string): { readonly health: Health; readonly usable: false } {
  return { health: [kind, sentence], usable: false };
}

function lowerFirst(text: string): string {
  return /^[A-Z][a-z ]/.test(text) ? text.charAt(0).toLowerCase() + text.slice(1) : text;
}

/** The state of the storage below an attached SR. */
export async function storageHealth(sr: AttachedSr): Promise<StorageHealth> {
  const use = findLunUse(sr.uuid);
  const state = await inspect(sr.path, use);
  return { ...judge(state), space: spaceOf(use) };
}

/**
 * Fails if the storage or the cluster does not answer, because the caller would hang.
 *
 * @throws PluginError `SRUnavailable`.
 */
export async function requireUsable(path: string, use: LunUse, refused: string): Promise<void> {
  const { health, usable } = judge(await inspect(path, use));
  if (usable) return;
  throw new PluginError(
    'SRUnavailable',
    `The SR ${use.uuid} cannot be ${refused} now. ${health[1]}${health[0] === 'Unavailable' ? '' : ' Repeat this after the SR has recovered. If it cannot recover, reset this host.'}`,
  );
}

async function inspect(path: string, use: LunUse | undefined): Promise<StorageState> {
  const mount = findMount(path);
  const mounted = mount?.type === 'gfs2';
  if (use === undefined) {
    const paths = { working: mounted ? 1 : 0, idle: 0, lost: [] };
    return { mounted, withdrawn: false, waits: undefined, paths, unreachableSince: undefined };
  }
  const { pathsHealth } = await transportOf(use);
  const paths = await pathsHealth(use, mounted ? mount.source : undefined);
  const since = paths.working > 0 ? undefined : (use.unreachableSince ?? Date.now());
  if (since !== use.unreachableSince) {
    const { unreachableSince: _, ...rest } = use;
    noteLunUse(since === undefined ? rest : { ...rest, unreachableSince: since });
  }
  // A withdrawn filesystem has left its lockspace, so slow questions to the daemons would explain nothing.
  const withdrawn = isWithdrawn(use.lockTable) === true;
  return {
    mounted,
    withdrawn,
    waits:
      mounted && !withdrawn
        ? (explainRefusal(mount.device, use.uuid) ?? (await explainWait(use.lockTable)))
        : undefined,
    paths,
    unreachableSince: since === undefined ? undefined : `${new Date(since).toISOString().slice(0, 19)}Z`,
  };
}

/** Why this host suspends its writes to an SR whose array has refused some, without a full stop. */
function explainRefusal(device: string, sr: string): string | undefined {
  const { lun, refusal } = readArraySpace(device) ?? {};
  if (refusal === undefined) return undefined;
  const resume = `gfs2-sr sr resume ${sr}`;
  const next =
    refusal.lowest === undefined
      ? `Then run ${resume} on this host, because the array does not report its space`
      : `This host resumes when the array reports 1 GiB more. To resume earlier, run ${resume}`;
  return `The array has refused writes to the LUN ${lun}, because its pool is full. Add space to that pool. ${next}`;
}

function spaceOf(use: LunUse | undefined): Space {
  return { free: BigInt(use?.space?.free ?? 0), total: BigInt(use?.space?.total ?? 0) };
}
