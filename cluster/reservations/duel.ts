/**
 * Fences a host that has no slot on the LUN, by the rules of older versions. Of two hosts that have lost each other, the faster one
 * continues. If the target has forgotten the registrations, notes on the LUN decide.
 */
import { PluginError } from '../../src/smapi/errors.ts';
import type { Key } from './commands.ts';
import { noteFence, type Place, wasFenced } from './fence-notes.ts';
import type { LunPath } from './lun-path.ts';
import {
  preempt,
  readRegistrations,
  register,
  requireAllPaths,
  reserve,
  unregister,
} from './registrations.ts';

/** A host, and the place of its fence note. The place is undefined in a cluster of more than two hosts, where a majority knows all fences. */
export interface Contender {
  readonly key: Key;
  readonly place: Place | undefined;
}

/**
 * Fences another host on a LUN. That host cannot write there any more, and can find out why.
 *
 * @throws PluginError as reserve and takeFromLun.
 */
export async function fenceOnLun(
  paths: readonly LunPath[],
  own: Contender,
  victim: Contender,
): Promise<void> {
  await reserve(paths, own.key);
  await takeFromLun(paths, own, victim);
}

/**
 * Removes the registrations of a lost host from a LUN.
 *
 * @throws PluginError `Preempted` if this host may have been fenced itself; as preempt.
 */
export async function takeFromLun(
  paths: readonly LunPath[],
  own: Contender,
  victim: Contender,
): Promise<void> {
  await preempt(paths, own.key, victim.key);
  if (own.place === undefined || victim.place === undefined) return;
  await noteFence(paths, victim.place, victim.key);
  if ((await readRegistrations(paths, own.key)).own > 0) return;
  // The LUN had forgotten both hosts before the note. The other host may register again now. It leaves when it finds this registration.
  await requireAllPaths(paths);
  await register(paths, own.key);
  await reserve(paths, own.key);
  await preempt(paths, own.key, victim.key);
  if (!(await wasFenced(paths, own.place, own.key))) return;
  await unregister(paths, own.key);
  throw new PluginError('Preempted', 'The other host has fenced this one on the LUN.');
}
