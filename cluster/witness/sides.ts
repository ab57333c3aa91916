/** Picks the side that continues after a split. Safety does not depend on this choice: two sides that both win cost more resets. */
import type { Facts } from './facts.ts';
import { type Loss, mayHaveMissedSplit, type Witness } from './losses.ts';

export interface Standing {
  /** The hosts that keep their locks together with this one. */
  readonly side: readonly number[];
  /** Whether every other side goes first, because this host is alone after a silence of its own. */
  readonly yields: boolean;
  /** Why this host must not begin a fence now. */
  readonly veto: string | undefined;
}

export function isRingRunning({ now, ring, times }: Facts): boolean {
  const isRecent = (time: number): boolean => now - time < 3 * times.beat;
  // After a freeze, the first answers prove nothing. A new ring does.
  const isProven = isRecent(ring.steadyAt) || isRecent(ring.changedAt);
  return ring.quorum.present.size > 0 && isRecent(ring.answeredAt) && isProven;
}

export function findStanding(facts: Facts, luns: readonly Witness[]): Standing {
  const { configured, expectedVotes, quorum, heard, changedAt, mounted } = facts.ring;
  const losses = luns.filter(({ isFresh, isJoining }) => isFresh && !isJoining).flatMap((lun) => lun.losses);
  const running = losses.filter(({ isStill, slot }) => !isStill && slot.state === 'active');
  const stranded = new Set(losses.filter(({ isStranded }) => isStranded).map(({ host }) => host));
  // While corosync waits, its members may be dead.
  const isInTouch = (id: number): boolean => id === facts.self || isRingRunning(facts) || heard.includes(id);
  const side = [...quorum.present].filter(
    (id) => isInTouch(id) && !stranded.has(id) && !running.some(({ host }) => host === id),
  );
  const yields = side.length <= 1 && facts.now - lastSilence(facts) < 3 * facts.times.dead;
  // A restarted host is on both sides of one ring. Each side learns of its restart at another time.
  const restarted = side.filter(
    (id) => mounted.get(id)?.length === 0 || losses.some(({ host }) => host === id),
  );
  const sideOf = ({ isPresent, slot }: Loss): readonly number[] =>
    isPresent ? [...new Set([...slot.side, ...restarted])] : slot.side;
  const claim = yields ? [] : side;
  // Two hosts that both give way would wait for each other.
  const goesFirst = (loss: Loss): boolean =>
    sideOf(loss).length + claim.length === 0 ? loss.host < facts.self : outranks(sideOf(loss), claim);
  const rival = running.find((loss) => !loss.isMarked && goesFirst(loss));
  const known = [...running, ...losses.filter(({ isMarked, isOutdated }) => isMarked && !isOutdated)].map(
    ({ host }) => host,
  );
  const silent = configured.filter(
    (id) => !quorum.present.has(id) && !quorum.hasFenced(id) && !known.includes(id),
  );
  const isMajority = side.length * 2 > expectedVotes;
  const findVeto = (): string | undefined => {
    if (!isRingRunning(facts)) return 'corosync does not answer';
    if (rival !== undefined)
      return `${facts.nameOf(rival.host)} runs, and its side of the cluster may continue`;
    if (mayHaveMissedSplit(facts, luns)) return 'this monitor has not read the heartbeats of all hosts yet';
    if (stranded.size > side.length) return 'the larger side of the cluster has lost only the storage';
    if (isMajority) return undefined;
    // Their slots may be from before the new ring, or from monitors that have started during the gap.
    if (running.length > 0 && facts.now - changedAt < facts.times.late)
      return 'the other hosts have not named their side yet';
    // Two sides that reach different LUNs would each win one.
    if (luns.some(({ isFresh }) => !isFresh)) return 'this host does not reach all its LUNs';
    if (silent.length * 2 <= expectedVotes) return undefined;
    return 'the missing hosts are a majority, which may have lost only the storage. If they are off, run gfs2-sr cluster unblock';
  };
  return { side, yields, veto: findVeto() };
}

/** The end of this host's last freeze, or of an outage of all its LUNs. */
function lastSilence({ now, ring, luns, times }: Facts): number {
  // In a larger pool, the size of a side says more. The hosts of the larger side may have had an outage too.
  if (ring.expectedVotes > 2) return ring.thawedAt;
  const ends = luns.map(({ outage }) => {
    const { began = now, ended = now } = outage ?? {};
    return ended - began >= times.late ? ended : Number.NEGATIVE_INFINITY;
  });
  return Math.max(ring.thawedAt, Math.min(...ends));
}

/** The larger side wins, and of two equal sides the one with the lowest number. */
function outranks(one: readonly number[], other: readonly number[]): boolean {
  if (one.length !== other.length) return one.length > other.length;
  const lowest = (side: readonly number[], without: readonly number[]): number =>
    Math.min(...side.filter((host) => !without.includes(host)));
  return lowest(one, other) <= lowest(other, one);
}
