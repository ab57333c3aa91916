/** Stands for the files in which a released monitor notes its LUNs, because all simulated hosts share one process. */
import type { GuardedLuns } from '../../../cluster/guard/guarded-luns.ts';
import type { Key } from '../../../cluster/reservations/index.ts';

/** The notes of each host, by its key. */
export const notesByKey = new Map<Key, GuardedLuns>();

/** A released monitor starts only after a boot. */
export function readGuardedLuns(): ReadonlyMap<string, Key> {
  return new Map();
}

export function noteGuardedLun(scsiId: string, key: Key): void {
  notesByKey.get(key)?.note(scsiId, key);
}

export function forgetGuardedLun(): never {
  throw new Error('Hosts with a released monitor do not detach their SRs.');
}
