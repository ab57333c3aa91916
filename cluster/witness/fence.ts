/** The steps of a fence on one LUN: the mark, the silence of the lost host, the removal of its key, and the end. */
import type { Facts } from './facts.ts';
import type { Loss, Witness } from './losses.ts';
import { isRingRunning, type Standing } from './sides.ts';
import { isMark, type Stage, stageOf } from './slot.ts';
import type { View } from './view.ts';

export interface FenceStep {
  readonly loss: Loss;
  /** The verdict for this host's slot. */
  readonly stage: Stage | undefined;
  readonly mustPreempt: boolean;
  /** Whether the array refuses the host's writes. */
  readonly isCut: boolean;
  /** Why its journal must not be replayed yet. */
  readonly wait: string | undefined;
}

export const seconds = (milliseconds: number): string => `${Math.max(Math.ceil(milliseconds / 1000), 1)} s`;

export function nextFenceStep(
  facts: Facts,
  lun: Witness,
  view: View,
  loss: Loss,
  standing: Standing,
): FenceStep {
  const { host, slot } = loss;
  const waiting = (stage: Stage | undefined, wait: string): FenceStep => {
    return { loss, stage, wait, mustPreempt: false, isCut: false };
  };
  if (!loss.isMarked) {
    const veto = whyNotMark(facts, lun, view, loss, standing);
    if (veto !== undefined)
      return waiting(lun.isJoining || slot.state === 'joining' ? undefined : 'lost', veto);
  }
  // A host without a slot cannot mark. The others know that, and do not rely on marks.
  if (lun.own !== undefined && !isMark(stageOf(lun.durable, host, slot.life)))
    return waiting('fenced', 'its fence is not noted on the LUN yet');
  // Its key is also that of its next life.
  if (loss.isPresent) return waiting('fenced', 'it is still in the cluster');
  const { times, ring, leases } = facts;
  const silence = view.began - Math.max(loss.changedAt, ring.departures.get(host) ?? loss.changedAt);
  if (!loss.isStill || silence < times.late + 2 * times.beat)
    return waiting('fenced', `it may still write for ${seconds(times.dead - silence)}`);
  if (!lun.isFresh || lun.unprovenSince !== undefined)
    return waiting('fenced', 'this host has not read its own registration');
  if (view.registered.includes(host))
    return { ...waiting('fenced', 'it is still registered'), mustPreempt: true };
  if (view.found.reservation === undefined) return waiting('fenced', 'the LUN is not reserved yet');
  // The leases that a joining host knows may be from before its boot.
  const lease = (lun.isJoining ? undefined : leases.get(host)) ?? times.gap;
  const left = lun.isPersistent ? 0 : Math.min(lease, times.gap) + times.watchdog - silence;
  if (left <= 0) return { loss, stage: 'over', wait: undefined, mustPreempt: false, isCut: true };
  const wait = `the array may forget its fence (no APTPL), and it has certainly reset itself only in ${seconds(left)}`;
  return { ...waiting('fenced', wait), isCut: true };
}

function whyNotMark(
  facts: Facts,
  lun: Witness,
  view: View,
  loss: Loss,
  { veto }: Standing,
): string | undefined {
  if (!lun.isFresh) return 'the LUN does not answer';
  // A host without locks has no claim to the LUN, and needs none.
  if (!loss.isStill && (lun.isJoining || loss.slot.state === 'joining' || lun.own === undefined))
    return `it may use the LUN outside of this cluster, unless it stays silent for ${seconds(facts.times.dead - (view.began - loss.changedAt))}`;
  if (lun.isJoining) return isRingRunning(facts) ? undefined : 'corosync does not answer';
  const isAsked = facts.requested.has(loss.host) || facts.ring.quorum.hasFenced(loss.host);
  if ((lun.isMixed || facts.hasPowerFencing) && !isAsked) return 'dlm has not asked for its fence';
  return veto;
}
