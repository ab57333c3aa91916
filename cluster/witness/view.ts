/** What a host has seen on one LUN. All times are milliseconds of its own monotonic clock, so the hosts' clocks need not agree. */
import type { Key, Registrations } from '../reservations/index.ts';
import { hostBeside } from '../reservations/keys.ts';
import type { Place, Slot } from './slot.ts';

/** The answers of a LUN. The slots are read after the keys, because a mark is written before a key is removed. */
export interface Reading {
  readonly began: number;
  readonly ended: number;
  readonly found: Registrations;
  readonly places: readonly Place[];
}

/** The slot of another host. */
export interface Sighting {
  readonly host: number;
  readonly slot: Slot;
  /** When the slot was first seen in this life and state. */
  readonly since: number;
  /** When its last heartbeat was first seen. */
  readonly changedAt: number;
  /** Whether this monitor has seen it appear or change. Otherwise it can be of any age. */
  readonly hasChanged: boolean;
}

export interface View extends Reading {
  readonly peers: readonly Sighting[];
  /** The other hosts of this cluster that are registered. */
  readonly registered: readonly number[];
  /** Hosts that use the LUN without a slot, as older versions do. They fence without marks. */
  readonly slotless: readonly number[];
  readonly hasStrangers: boolean;
}

/** Adds a reading to a view. */
export function observe(before: View | undefined, reading: Reading, own: Key): View {
  const { found, places, ended } = reading;
  const peers = places.flatMap((place, index): Sighting[] => {
    const slot = place === 'torn' ? before?.places[index] : place;
    const host = typeof slot === 'object' && slot.key !== own ? hostBeside(own, slot.key) : undefined;
    if (host === undefined || typeof slot !== 'object') return [];
    const known = before?.peers.find((peer) => peer.host === host);
    // A write that was delayed on one path can overwrite a later one.
    if (known !== undefined && (slot.life - known.slot.life || slot.beat - known.slot.beat) <= 0)
      return [known];
    const isSame = known?.slot.life === slot.life && known.slot.state === slot.state;
    return [
      { host, slot, since: isSame ? known.since : ended, changedAt: ended, hasChanged: before !== undefined },
    ];
  });
  const hosts = found.others.map((key) => hostBeside(own, key));
  // The number 0 is that of a host that leaves the LUN.
  const registered = hosts.filter((host): host is number => host !== undefined && host > 0);
  // Without a reservation, a missing key may only be forgotten.
  const remembered = found.reservation === undefined ? (before?.slotless ?? []) : [];
  return {
    ...reading,
    places: places.map((place, index) => (place === 'torn' ? (before?.places[index] ?? place) : place)),
    peers,
    registered,
    slotless: [...new Set([...registered, ...remembered])].filter(
      (id) => !peers.some(({ host }) => host === id),
    ),
    hasStrangers: hosts.includes(undefined),
  };
}
