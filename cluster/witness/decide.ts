/**
 * The monitor's decision, from facts to actions and without I/O: wait, fence, suspend, resume or reset.
 * docs/internals/witness.md argues why it is safe.
 */
import type { Decision, Facts, LunDecision } from './facts.ts';
import { type FenceStep, nextFenceStep, seconds } from './fence.ts';
import { decideGap } from './gap.ts';
import { examine, type Loss, type Witness } from './losses.ts';
import { decideRegistration, holdsDlm, whyEnd, whySuspend } from './own-state.ts';
import { findStanding, isRingRunning, type Standing } from './sides.ts';
import { isMark, type News, stageOf, type Verdict } from './slot.ts';

export function decide(facts: Facts): Decision {
  const luns = facts.luns.map((lun) => examine(facts, lun));
  const standing = findStanding(facts, luns);
  const fences = luns.map((lun) => {
    const { view, losses } = lun;
    return { lun, steps: view ? losses.map((loss) => nextFenceStep(facts, lun, view, loss, standing)) : [] };
  });
  const steps = fences.flatMap((each) => each.steps);
  const uncut = steps.filter(({ isCut }) => !isCut).map(({ loss }) => loss.host);
  const current = steps.filter(({ loss }) => !loss.isOutdated).map(({ loss }) => loss.host);
  const isWitnessed = !facts.hasPowerFencing && luns.length > 0 && !luns.some(({ isMixed }) => isMixed);
  const haveAllAnswered = luns.every(({ isFresh }) => isFresh);
  const decided = new Map(
    fences.map(({ lun, steps }) => [
      lun.scsiId,
      decideLun(facts, lun, steps, standing, whyEnd(facts, lun, luns)),
    ]),
  );
  const gap = decideGap(facts, luns);
  const waits = steps.flatMap(({ loss, wait }) =>
    wait === undefined || hasRestarted(loss)
      ? []
      : [`The cluster waits for the fence of ${facts.nameOf(loss.host)}: ${wait}.`],
  );
  return {
    ...gap,
    reset: luns
      .map(({ scsiId, isJoining }) => (isJoining ? undefined : decided.get(scsiId)?.end))
      .find(Boolean),
    luns: decided,
    fenced: haveAllAnswered ? current.filter((host) => !uncut.includes(host)) : [],
    holdsDlm: holdsDlm(facts, luns),
    grantsQuorum: grantsQuorum(facts, isWitnessed && haveAllAnswered && uncut.every(isPresentIn(facts))),
    decidesSplit: isWitnessed && steps.some(({ loss }) => !hasRestarted(loss)),
    waits: [...new Set([...gap.waits, ...waits, ...waitsForRestart(facts, luns)])],
  };
}

/** An upgrade changes neither the connections of dlm, nor the monitors of other hosts. */
function waitsForRestart(
  { self, nameOf, hasPowerFencing, times }: Facts,
  luns: readonly Witness[],
): readonly string[] {
  if (hasPowerFencing) return [];
  const slotless = luns.flatMap(({ view }) => view?.slotless ?? []);
  const impatient = luns.flatMap(({ own, users }) => [
    ...(own?.outlivesGap === false ? [self] : []),
    ...users.filter(({ slot }) => !slot.outlivesGap).map(({ host }) => host),
  ]);
  const names = (hosts: readonly number[]): string => [...new Set(hosts)].map(nameOf).join(', ');
  if (slotless.length > 0)
    return [
      `A gap in the network can reset hosts, because ${names(slotless)} has no heartbeat on a LUN. Upgrade gfs2-iscsi-sr there.`,
    ];
  if (impatient.length === 0) return [];
  return [
    `The cluster waits only ${seconds(times.gap / 2)} for a gap in the network until the next reboot of ${names(impatient)}.`,
  ];
}

const hasRestarted = ({ isPresent, isStill, isStranded }: Loss): boolean =>
  isPresent && isStill && !isStranded;

const isPresentIn =
  ({ ring }: Facts) =>
  (host: number): boolean =>
    ring.quorum.present.has(host);

/**
 * A majority starts without the missing hosts, and hosts that have left or were fenced do not count. Two parts can then both have quorum.
 * The slots keep them from mounting the same LUN.
 *
 * @param hasWon whether every absent host that used a LUN of this host is fenced there.
 */
function grantsQuorum(facts: Facts, hasWon: boolean): boolean {
  const { configured, expectedVotes, isQuorate, isUpgraded, quorum } = facts.ring;
  if (isQuorate || !isUpgraded || facts.hasPowerFencing || !isRingRunning(facts)) return false;
  const missing = configured.filter((host) => !quorum.present.has(host) && !quorum.hasFenced(host)).length;
  return (
    quorum.present.size * 2 > configured.length || missing === 0 || (hasWon && missing * 2 < expectedVotes)
  );
}

function decideLun(
  facts: Facts,
  lun: Witness,
  steps: readonly FenceStep[],
  standing: Standing,
  end: string | undefined,
): LunDecision {
  const { quorum } = facts.ring;
  const suspend = end ?? whySuspend(facts, lun);
  const unfinished = steps.flatMap(({ loss, wait }) =>
    wait === undefined ? [] : [[loss.host, wait] as const],
  );
  const isHarmless = (host: number): boolean =>
    quorum.present.has(host) ||
    lun.losses.some(
      (loss) => loss.host === host && (loss.isMarked ? loss.isStill : loss.slot.state === 'joining'),
    );
  return {
    end,
    registration: end === undefined ? decideRegistration(facts, lun) : 'wait',
    suspend,
    mayResume:
      suspend === undefined && lun.view !== undefined && facts.now - lun.view.ended < facts.times.beat,
    news: newsOf(facts, lun, steps, standing),
    preempt: [
      ...steps.filter((step) => step.mustPreempt).map(({ loss }) => loss.host),
      ...staleKeys(facts, lun),
    ],
    mayReserve: lun.isMixed ? !quorum.mayBeFenced : lun.users.every(({ host }) => isHarmless(host)),
    holdsFence: holdsFence(facts, lun),
    writers: lun.users
      .map(({ host }) => host)
      .filter((host) => !steps.some(({ loss, wait }) => loss.host === host && wait === undefined)),
    unfinished: new Map(unfinished),
  };
}

function holdsFence({ now, ring, times }: Facts, { view, users, own }: Witness): boolean {
  if (view === undefined || view.found.reservation?.key !== own?.key) return false;
  return view.peers.some(({ host, slot, changedAt }) => {
    const isFenced =
      slot.state !== 'left' &&
      (!users.some((user) => user.host === host) || isMark(stageOf(own, host, slot.life)));
    const silentSince = Math.max(changedAt, ring.departures.get(host) ?? changedAt);
    return isFenced && !ring.quorum.present.has(host) && now - silentSince < times.gap + times.watchdog;
  });
}

/** Keys of absent hosts that have left or were fenced. A host that was frozen can register again before it is reset. */
function staleKeys(facts: Facts, { view, users, isFresh, unprovenSince }: Witness): readonly number[] {
  const { quorum } = facts.ring;
  if (view === undefined || !isFresh || unprovenSince !== undefined || !isRingRunning(facts)) return [];
  return view.registered.filter((host) => {
    if (quorum.present.has(host) || users.some((user) => user.host === host)) return false;
    return !view.slotless.includes(host) || (!quorum.mayBeFenced && quorum.hasFenced(host));
  });
}

function newsOf(
  facts: Facts,
  { own, view }: Witness,
  steps: readonly FenceStep[],
  { side, yields }: Standing,
): News {
  const { now, ring, times } = facts;
  // A verdict stays until its host has begun another life.
  const verdicts = (view?.peers ?? []).flatMap(({ host, slot: { life } }): Verdict[] => {
    const stage = steps.find(({ loss }) => loss.host === host)?.stage ?? stageOf(own, host, life);
    return stage === undefined ? [] : [{ host, life, stage }];
  });
  // If corosync hangs, this host can never fence. So the others must not wait for it.
  // If this host hears other hosts, its corosync may only have begun a second wait.
  const hangs = now - (ring.silentSince ?? now) > (ring.heard.length > 0 ? 2 : 1) * times.gap + times.dead;
  return {
    side: hangs || yields ? [] : side.length > 0 ? side : (own?.side ?? []),
    heard: ring.heard,
    verdicts,
  };
}
