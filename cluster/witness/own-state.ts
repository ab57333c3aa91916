/** Decides whether this host may still use a LUN. */
import type { Facts, LunDecision } from './facts.ts';
import { type Loss, mayHaveMissedSplit, type Witness } from './losses.ts';
import { isMark, stageOf } from './slot.ts';
import type { View } from './view.ts';

/** Why this host must never write to the LUN again. */
export function whyEnd(facts: Facts, lun: Witness, all: readonly Witness[]): string | undefined {
  const { now, times } = facts;
  const marker = findMarker(facts, lun, all);
  if (marker !== undefined) return `${facts.nameOf(marker)} has fenced it on the LUN ${lun.scsiId}`;
  if (lun.view !== undefined && judgeKey(facts, lun, lun.view) === 'taken')
    return `Its registration on the LUN ${lun.scsiId} was taken away`;
  // The others rely on this if the array can forget a fence, or if they start this host's VMs.
  if (now - lun.safeAt >= times.gap && (!lun.isPersistent || facts.hasHa))
    return `It has lost the LUN ${lun.scsiId} and the majority of the hosts for ${times.gap / 1000} s`;
  return undefined;
}

/** The host whose mark counts. Of two hosts that have marked each other, the one with the lower number continues. */
function findMarker(
  { self }: Facts,
  { own, view, losses }: Witness,
  all: readonly Witness[],
): number | undefined {
  if (own === undefined || view === undefined) return undefined;
  return view.peers.find(({ host, slot }) => {
    const stage = stageOf(slot, self, own.life);
    if (stage !== 'fenced') return stage === 'over';
    const isMutual = all.some((lun) =>
      lun.view?.peers.some((peer) => peer.host === host && isMark(stageOf(lun.own, host, peer.slot.life))),
    );
    if (!isMutual) return true;
    const loss = losses.find((each) => each.host === host);
    return loss !== undefined && (view.found.own === 0 || (host < self && !loss.isStill));
  })?.host;
}

export function decideRegistration(facts: Facts, lun: Witness): LunDecision['registration'] {
  const step = lun.view === undefined ? 'wait' : judgeKey(facts, lun, lun.view);
  return step === 'taken' ? 'wait' : step;
}

/** A missing key without a mark was forgotten by the array, unless a host has removed it that writes no marks. */
function judgeKey({ ring, self }: Facts, lun: Witness, view: View): LunDecision['registration'] | 'taken' {
  const { found, peers, places, began } = view;
  const { quorum, configured, steadyAt } = ring;
  const { unprovenSince, own } = lun;
  if (unprovenSince === undefined) return 'keep';
  const hasLostSlot =
    own !== undefined && !places.some((place) => typeof place === 'object' && place.key === own.key);
  if (lun.isNoted || (lun.wasMissing && (view.hasStrangers || hasLostSlot))) return 'taken';
  const haveAllSlots =
    own !== undefined && configured.every((id) => id === self || peers.some(({ host }) => host === id));
  if (!haveAllSlots) {
    if (quorum.wasInDoubtSince(lun.provenAt)) {
      const isTaken = found.others.length > 0 || found.reservation !== undefined;
      return isTaken || !quorum.mayBeFenced ? 'taken' : 'wait';
    }
    if (steadyAt < unprovenSince) return 'wait';
  }
  // A mark can have been written just before the registration.
  if (began < unprovenSince) return 'wait';
  return found.own > 0 ? 'keep' : 'register';
}

/** A refused write is not always noticed (suspendable-device.ts). So a host stops its writes before others can remove its key. */
export function whySuspend({ now, times, ring, self }: Facts, lun: Witness): string | undefined {
  const { view, own } = lun;
  if (lun.isReplaced) return 'A path leads to another LUN';
  if (lun.wasMissing) return 'The registration of this host is missing';
  if (now - lun.safeAt >= times.late) return 'This host reaches neither the LUN nor a majority of the hosts';
  const isMarked = lun.losses.some(({ slot }) => own !== undefined && isMark(stageOf(slot, self, own.life)));
  const isCutOff = ring.quorum.mayBeFenced || now - (ring.silentSince ?? now) >= times.late;
  if (isMarked || (lun.isMixed && isCutOff && view !== undefined && view.found.others.length > 0))
    return 'This host is cut off from the other hosts, and they may be fencing it';
  return undefined;
}

/**
 * A dlm_controld that has never lost its quorum stops the corosync of each host that it has lost and meets again. A host that waits for
 * a gap keeps its quorum. So it would stop a majority that has continued without it. Of two hosts, dlm stops only a fenced one.
 */
export function holdsDlm(facts: Facts, luns: readonly Witness[]): boolean {
  const { now, times, ring, hasPowerFencing } = facts;
  const mounted = luns.filter(({ isJoining }) => !isJoining);
  if (hasPowerFencing || ring.configured.length <= 2 || mounted.length === 0) return false;
  const isNew = now - ring.startedAt < 2 * times.gap;
  // A new monitor cannot join a corosync that waits, at most twice. If corosync has died instead, dlm_controld must notice that.
  if (ring.quorum.present.size === 0) return ring.changedAt < ring.startedAt && isNew;
  // The hold has a time limit, because the detach of a lost LUN needs dlm_controld.
  if (isNew && mayHaveMissedSplit(facts, luns)) return true;
  const isLate = ({ safeAt }: Witness): boolean => now - safeAt >= times.late;
  // Hosts without slots are fenced only when dlm asks for it.
  const isWitnessed = !mounted.some(({ isMixed }) => isMixed);
  const isUndecided = ({ isPresent, isStill, isMarked, isStranded }: Loss): boolean =>
    isStranded || (isPresent && !isStill && !isMarked);
  return (
    now - ring.steadyAt >= times.late ||
    mounted.some((lun) => isLate(lun) || (isWitnessed && lun.losses.some(isUndecided)))
  );
}
