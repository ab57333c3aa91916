/** Finds the hosts that use a LUN and are separated from this one. */
import type { Facts, LunFacts } from './facts.ts';
import { isMark, stageOf } from './slot.ts';
import type { Sighting, View } from './view.ts';

export interface Loss extends Sighting {
  readonly isPresent: boolean;
  /** Whether it has not written its slot for so long that it is dead, or has suspended its writes. */
  readonly isStill: boolean;
  /** Whether it is back in the ring with its locks, but not on the LUN. A host that has restarted is only still. */
  readonly isStranded: boolean;
  /** Whether it has joined the ring after its last heartbeat. The fence of that slot may then not stop the host. */
  readonly isOutdated: boolean;
  /** Whether this host has decided to fence it. */
  readonly isMarked: boolean;
}

/** A LUN with the conclusions that several rules need. */
export interface Witness extends LunFacts {
  /** Whether the LUN answers now. */
  readonly isFresh: boolean;
  /** Whether a host without a slot uses it. Then only corosync's quorum and the keys count. */
  readonly isMixed: boolean;
  /** The other hosts that may still write. */
  readonly users: readonly Sighting[];
  readonly losses: readonly Loss[];
}

export function examine(facts: Facts, lun: LunFacts): Witness {
  const { view, own, outage } = lun;
  const isOver = ({ host, slot }: Sighting): boolean =>
    stageOf(own, host, slot.life) === 'over' ||
    view?.peers.some((peer) => stageOf(peer.slot, host, slot.life) === 'over') === true;
  const users = view?.peers.filter((peer) => peer.slot.state !== 'left' && !isOver(peer)) ?? [];
  const losses = users.flatMap((user): Loss[] => {
    if (view === undefined || !isLost(facts, lun, user)) return [];
    const isPresent = facts.ring.quorum.present.has(user.host);
    const isMarked = isMark(stageOf(own, user.host, user.slot.life));
    const still = isStill(facts, lun, view, user, isMarked);
    const isStranded = isPresent && still && !isMarked && mayHaveMounted(facts, user.host, lun);
    const isOutdated = (facts.ring.arrivals.get(user.host) ?? user.changedAt) > user.changedAt;
    return [{ ...user, isPresent, isMarked, isStill: still, isStranded, isOutdated }];
  });
  const isAnswering = outage === undefined || outage.ended !== undefined;
  return {
    ...lun,
    isFresh: view !== undefined && isAnswering && facts.now - view.ended < facts.times.late,
    isMixed: own === undefined || (view?.slotless.length ?? 0) > 0,
    users,
    losses,
  };
}

/** The monitor of a host that has just joined needs a moment for its first probe. */
function mayHaveMounted({ now, ring, times }: Facts, host: number, { scsiId }: LunFacts): boolean {
  return ring.mounted.get(host)?.includes(scsiId) ?? now - ring.changedAt < times.late;
}

function isLost(
  { ring, self }: Facts,
  { own, isJoining }: LunFacts,
  { host, slot, since }: Sighting,
): boolean {
  const stage = stageOf(own, host, slot.life);
  if (isMark(stage)) return true;
  const { present } = ring.quorum;
  // A host joins the ring before it writes a slot. A later probe proves that this host has heard of that.
  const isAbsent = present.size > 0 && !present.has(host) && (isJoining || ring.answeredAt > since);
  // Hosts without locks can meet again.
  if (isJoining || slot.state === 'joining') return isAbsent;
  const accuses = own !== undefined && stageOf(slot, self, own.life) !== undefined;
  return isAbsent || accuses || stage !== undefined || (ring.departures.get(host) ?? since) > since;
}

/** After an outage of its own, a host gives the others time to connect to the array again. */
export function isStill(
  { times }: Facts,
  { outage }: LunFacts,
  view: View,
  { changedAt }: Sighting,
  isMarked = false,
): boolean {
  const { began, ended } = outage ?? {};
  const hasGrace = !isMarked && began !== undefined && ended !== undefined;
  const graceEnd = hasGrace ? ended + Math.min(ended - began, 2 * times.dead) : changedAt;
  return view.began - Math.max(changedAt, graceEnd) >= times.dead;
}

/** A new monitor learns of an earlier split only from current slots of the other hosts. */
export function mayHaveMissedSplit(facts: Facts, luns: readonly Witness[]): boolean {
  const isRead = (lun: Witness): boolean => {
    const { view, users } = lun;
    return view !== undefined && users.every((user) => user.hasChanged || isStill(facts, lun, view, user));
  };
  return luns.every((lun) => lun.isJoining || (lun.isInherited && !isRead(lun)));
}
