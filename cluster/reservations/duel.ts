/**
 * Decides which of two hosts continues with a LUN after they have lost each other. The registrations decide. If the target has forgotten
 * them, notes on the LUN decide.
 */
import { PluginError } from '../../src/smapi/errors.ts';
import type { Key } from './commands.ts';
import { noteFence, type Place, wasFenced } from './fence-notes.ts';
import type { LunPath } from './lun-path.ts';
import {
  preempt,
  readRegistrations,
  register,
  registerAll,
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

/**
 * Registers a host again on a LUN that has forgotten all hosts, unless the other host had fenced it. If both hosts are cut off from
 * each other, only one can reserve the LUN, and that one continues.
 *
 * @returns the names of the registered paths; undefined if the host was fenced.
 * @throws PluginError `LunSilent` also if one of the used paths does not answer; as the functions of reservations.
 */
export async function returnToLun(
  paths: readonly LunPath[],
  { key, place }: { readonly key: Key; readonly place: Place },
  isCutOff: boolean,
): Promise<readonly string[] | undefined> {
  // Check this first, because writes that are still under way would succeed after the registration.
  if (await wasFenced(paths, place, key)) return undefined;
  const registered = isCutOff ? await claim(paths, key) : await register(paths, key);
  const { reservation } = await readRegistrations(paths, key);
  const isOvertaken = isCutOff && reservation?.key !== key;
  // The other host may have fenced this one at the same time.
  if (!isOvertaken && !(await wasFenced(paths, place, key))) return registered;
  await unregister(paths, key);
  return undefined;
}

/** Registers all used paths, and reserves the LUN. After the reservation, a write by an unregistered path would fail. */
async function claim(paths: readonly LunPath[], key: Key): Promise<readonly string[]> {
  await requireAllPaths(paths);
  const registered = await registerAll(paths, key).catch(async (error: unknown) => {
    await unregister(paths, key);
    throw error;
  });
  await reserve(paths, key);
  return registered;
}
