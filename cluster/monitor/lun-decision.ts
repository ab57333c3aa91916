/** Decides what a host does about its registration on a LUN. Facts come in, the next step comes out, and there is no I/O. */
import type { Registrations } from '../reservations/index.ts';
import type { QuorumView } from './quorum-view.ts';

/** What a host knows about one of its LUNs. */
export interface LunFacts {
  readonly found: Registrations;
  /** Whether this host has missed its key, and has not finished a new registration since. A key on the LUN proves nothing then. */
  readonly wasMissing: boolean;
  /** Whether another cluster has registered there. */
  readonly hasStrangers: boolean;
  /** When this host last saw its key there; monotonic. */
  readonly seenAt: number;
  readonly quorum: Pick<QuorumView, 'isCutOff' | 'mayBeFenced' | 'wasInDoubtSince'>;
  /** Whether this host has received all messages of its peers since it missed its key; undefined before it has asked. */
  readonly hearsPeers: boolean | undefined;
  /** Whether the LUN can have a note that this host was fenced. Only clusters of two hosts write notes. */
  readonly hasNotes: boolean;
  /** Whether this host, and not its peer, is registered on each LUN with a lower SCSI id. */
  readonly hasWonEarlierLuns: boolean;
}

/**
 * `keep`: the host is registered on at least one path. It registers the other paths.
 * `register`: the target has forgotten the host, which may register again.
 * `withdraw`: a registration has failed half-way, and other hosts may have fenced this one before it. The host removes it.
 * `reset`: other hosts have fenced this one.
 * `wait`: the host cannot know whether it was fenced. Its registration could let a fenced host write.
 * `ask-peers`, `ask-note`: the host needs one more fact. A note that does not say "fenced" lets the host register.
 */
export type LunStep = 'keep' | 'register' | 'withdraw' | 'reset' | 'wait' | 'ask-peers' | 'ask-note';

export function nextStep(facts: LunFacts): LunStep {
  const { found, quorum, hearsPeers } = facts;
  if (found.own > 0 && !facts.wasMissing) return 'keep';
  // The other cluster has taken over the SR.
  if (facts.hasStrangers) return 'reset';
  if (hearsPeers === undefined) return 'ask-peers';
  const isInDoubt = !hearsPeers || quorum.isCutOff || quorum.wasInDoubtSince(facts.seenAt);
  if (!isInDoubt) return 'register';
  if (found.own > 0) return 'withdraw';
  if (hearsPeers && canUseNote(facts)) return 'ask-note';
  const isTaken = found.others.length > 0 || found.reservation !== undefined;
  return isTaken || (hearsPeers && !quorum.mayBeFenced) ? 'reset' : 'wait';
}

function canUseNote({ found, quorum, hasNotes, hasWonEarlierLuns }: LunFacts): boolean {
  // A fence ends with a reservation. Without one, the target has forgotten both hosts.
  if (!hasNotes || found.reservation !== undefined) return false;
  // If this host is cut off, a registered peer believes that this host is lost. On the other LUNs the two hosts could each win one.
  return !quorum.mayBeFenced || (found.others.length === 0 && hasWonEarlierLuns);
}

/** Whether the host has to suspend its writes: its registered peers may be fencing it. */
export function mustSuspend({ others }: Registrations, quorum: Pick<QuorumView, 'mayBeFenced'>): boolean {
  return quorum.mayBeFenced && others.length > 0;
}
