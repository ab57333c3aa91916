/**
 * Persistent reservations, by which hosts fence each other. Each host registers on every path with a key of its own. Only registered
 * hosts can write, and the registrations of a lost host are removed.
 *
 * The list of keys tells if a change has worked, because some targets make a change and still answer with an error.
 */
import type { Reservation } from 'node-iscsi-initiator';
import { PluginError } from '../../src/smapi/errors.ts';
import { byAnyPath, silent } from './any-path.ts';
import {
  askKeys,
  askRegistered,
  askReservation,
  isRegisteredBy,
  type Key,
  preemptBy,
  registerBy,
  registrantsOnly,
  reserveBy,
  unregisterBy,
} from './commands.ts';
import { placeholderKey } from './keys.ts';
import { isReplaced, requireSameLun } from './lun-identity.ts';
import type { LunPath } from './lun-path.ts';

/** The registrations on a LUN. */
export interface Registrations {
  /** The number of this host's registrations, normally one for each path. */
  readonly own: number;
  /** The keys of others, each once. */
  readonly others: readonly Key[];
  /** Without a reservation, every host can write. */
  readonly reservation: Reservation | undefined;
}

/** Attempts to preempt. Each one begins with a check of the keys. */
const attempts = 5;

/**
 * Reads the registrations by the first path that answers.
 *
 * @throws PluginError `LunSilent`, `ReservationsUnsupported`.
 */
export function readRegistrations(paths: readonly LunPath[], own: Key): Promise<Registrations> {
  return byAnyPath(paths, async (path) => {
    const keys = await askKeys(path);
    const others = new Set(keys.filter((key) => key !== own));
    return {
      own: keys.length - keys.filter((key) => key !== own).length,
      others: [...others],
      reservation: await askReservation(path),
    };
  });
}

/** The number of changes of registrations on a LUN, including repetitions (SPC-4 section 6.15.2). */
export function countRegistrations(paths: readonly LunPath[]): Promise<number> {
  return byAnyPath(paths, async (path) => (await askRegistered(path)).generation);
}

/**
 * Registers by each path that answers.
 *
 * @returns the names of those paths. New paths must be registered later.
 * @throws PluginError `LunSilent` if none answers, `ReservationsUnsupported`.
 */
export async function register(paths: readonly LunPath[], own: Key): Promise<readonly string[]> {
  return namesOf(await registerEach(paths, own));
}

/**
 * Does the same before a host begins to use a LUN. Multipath would write by a path that is slow or has no room for its registration, and
 * gfs2 would give up after that write was refused. A port that lacks the LUN gets no writes.
 *
 * @throws PluginError as {@link register}, also for one such path.
 */
export async function registerAll(paths: readonly LunPath[], own: Key): Promise<readonly string[]> {
  const results = await registerEach(paths, own);
  for (const [index, result] of results.entries()) {
    if (result.status === 'fulfilled') continue;
    if (result.reason instanceof NoRoom || isReplaced(result.reason)) throw result.reason;
    const hasAnswered = result.reason instanceof PluginError;
    if (!hasAnswered && paths[index]?.isInUse === true) throw silent(result.reason);
  }
  return namesOf(results);
}

class NoRoom extends PluginError {
  constructor(path: LunPath) {
    super(
      'ReservationsUnsupported',
      `The LUN stores no more registrations (${path.name}), and each path of each host needs one. Use fewer paths, raise the limit on the array, or give cluster.json power fencing.`,
    );
  }
}

function registerEach(paths: readonly LunPath[], own: Key): Promise<readonly PromiseSettledResult<string>[]> {
  return Promise.allSettled(
    paths.map(async (path) => {
      await requireSameLun(path);
      const before = await askRegistered(path);
      const outcome = await registerBy(path, own);
      if (outcome === 'no room') throw new NoRoom(path);
      if (outcome === 'done') return path.name;
      // Some targets return an error after they have made the change. The key alone proves nothing: another path may have registered it.
      const after = await askRegistered(path);
      const isThere = after.keys.includes(own) && after.generation !== before.generation;
      if (!isThere) throw refused(path, 'registers nobody');
      return path.name;
    }),
  );
}

function namesOf(results: readonly PromiseSettledResult<string>[]): readonly string[] {
  const names = results.filter((one) => one.status === 'fulfilled').map(({ value }) => value);
  if (names.length === 0) throw firstError(results);
  return names;
}

/** The names of the paths on which this host is registered. A path that does not answer counts as unregistered. */
export async function findRegistered(paths: readonly LunPath[], own: Key): Promise<readonly string[]> {
  const found = await Promise.all(paths.map((path) => isRegisteredBy(path, own).catch(() => false)));
  return paths.filter((_, index) => found[index]).map(({ name }) => name);
}

/**
 * Makes sure that every path with possible writes in flight answers. After a reservation, writes of an unregistered path
 * fail, and the filesystem with them.
 *
 * @throws PluginError `LunSilent`.
 */
export async function requireAllPaths(paths: readonly LunPath[]): Promise<void> {
  const used = paths.filter(({ isInUse }) => isInUse);
  await Promise.all(used.map((path) => byAnyPath([path], askKeys)));
}

/**
 * Reserves the LUN, so that only registered hosts can write. Does nothing if it is reserved already.
 *
 * @throws PluginError `LunReservedByOthers`, `ReservationsUnsupported`, `LunSilent`.
 */
export function reserve(paths: readonly LunPath[], own: Key): Promise<void> {
  return byAnyPath(paths, async (path) => {
    await reserveBy(path, own);
    const held = await askReservation(path);
    if (held === undefined) throw refused(path, 'gives no reservation that several hosts share');
    if (held.type === registrantsOnly) return;
    throw new PluginError(
      'LunReservedByOthers',
      `Another system holds a reservation of type ${held.type} on the LUN (key ${held.key}). Stop that use, or release it on the array.`,
    );
  });
}

/**
 * Removes all registrations of another host. Does nothing if it has none.
 *
 * @throws PluginError `Preempted` if this host is not registered itself; `LunSilent`.
 */
export function preempt(paths: readonly LunPath[], own: Key, victim: Key): Promise<void> {
  return byAnyPath(paths, async (path) => {
    for (let attempt = 0; attempt < attempts; attempt += 1) {
      const keys = await askKeys(path);
      if (!keys.includes(own)) throw preempted();
      if (!keys.includes(victim)) return;
      await preemptBy(path, own, victim);
    }
    // Another path may work, because only this one may have lost its registration.
    throw new Error(`${path.name} does not take the registration ${victim} away`);
  });
}

/**
 * Removes this host's registrations by each path that answers. If this host holds the reservation, that ends too, and another host
 * has to {@link reserve}.
 */
export async function unregister(paths: readonly LunPath[], own: Key): Promise<void> {
  const ended = await Promise.allSettled(paths.map((path) => unregisterBy(path, own)));
  if (paths.length > 0 && ended.every(({ status }) => status === 'rejected')) throw firstError(ended);
}

/**
 * Does the same for former paths, such as those before the last boot. They can only be preempted by
 * another key, under which the host can write for a moment. So the LUN must not be in use here.
 */
export async function leaveLun(paths: readonly LunPath[], own: Key): Promise<void> {
  await unregister(paths, own);
  if (paths.length === 0 || (await readRegistrations(paths, own)).own === 0) return;
  const nobody = placeholderKey(own);
  await register(paths, nobody);
  await preempt(paths, nobody, own);
  await unregister(paths, nobody);
}

function firstError(results: readonly PromiseSettledResult<unknown>[]): PluginError {
  const reasons = results.filter((one) => one.status === 'rejected').map(({ reason }) => reason as unknown);
  return reasons.find((reason) => reason instanceof PluginError) ?? silent(reasons[0]);
}

function preempted(): PluginError {
  return new PluginError('Preempted', 'This host is not registered on the LUN any more.');
}

function refused(path: LunPath, what: string): PluginError {
  return new PluginError(
    'ReservationsUnsupported',
    `The LUN ${what} (${path.name}), so that its hosts cannot fence each other by it; give cluster.json power fencing.`,
  );
}
