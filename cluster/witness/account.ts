/** Puts a decision and its facts into words, for the record from which a report explains a fence. */
import type { Decision, Facts, LunDecision, LunFacts } from './facts.ts';
import { seconds } from './fence.ts';
import type { Verdict } from './slot.ts';

/** A change of the decision. */
export interface Account {
  /** Sentences that hold from now on. */
  readonly began: readonly string[];
  /** Sentences that hold no more. */
  readonly ended: readonly string[];
  readonly facts: readonly string[];
}

/** A sentence, and a key that stays equal while only its times and reasons change. */
type Statement = readonly [key: string, sentence: string];

/** Follows the decisions of a monitor. */
export class Accountant {
  #last: ReadonlyMap<string, string> = new Map();

  /** Returns undefined if the decision says the same as the last one. */
  note(facts: Facts, decision: Decision): Account | undefined {
    const [before, now] = [this.#last, new Map(listStatements(facts, decision))];
    const without = (some: typeof before, others: typeof before): readonly string[] =>
      [...some].flatMap(([key, sentence]) => (others.has(key) ? [] : [sentence]));
    const began = without(now, before);
    // A later ring or verdict replaces an earlier one.
    const ended = without(before, now).filter((sentence) => !replaced.test(sentence));
    this.#last = now;
    return began.length + ended.length === 0 ? undefined : { began, ended, facts: listFacts(facts) };
  }
}

const replaced = /^(?:Corosync has |The cluster waits |Verdict: )/;

function listStatements(facts: Facts, decision: Decision): readonly Statement[] {
  const { now, times, ring, nameOf } = facts;
  const present = [...ring.quorum.present]
    .sort((a, b) => a - b)
    .map(nameOf)
    .join(', ');
  const sentences = [
    present === ''
      ? 'Corosync has not admitted the monitor.'
      : `Corosync has ${present}, ${ring.isQuorate ? 'with' : 'without'} quorum.`,
    now - (ring.silentSince ?? now) >= times.late / 2 && 'Corosync is silent.',
    decision.stopsWaiting && 'The silent hosts count as dead, so corosync must stop waiting.',
    decision.holdsDlm && 'dlm is held.',
    decision.grantsQuorum && 'The present hosts get quorum.',
    ...decision.waits,
  ];
  return [
    ...toStatements(sentences),
    ...facts.luns.flatMap((lun) => {
      const step = decision.luns.get(lun.scsiId);
      return step === undefined ? [] : statementsOnLun(facts, lun, step);
    }),
  ];
}

function toStatements(sentences: readonly (string | false)[]): readonly Statement[] {
  return sentences.flatMap((sentence) =>
    sentence ? [[sentence.replaceAll(/\d+ s\b/g, ''), sentence] as const] : [],
  );
}

function statementsOnLun(
  facts: Facts,
  lun: LunFacts,
  { suspend, preempt, news }: LunDecision,
): readonly Statement[] {
  const { scsiId, outage, isJoining, wasMissing } = lun;
  return [
    ...toStatements([
      !isJoining && `This host uses the LUN ${scsiId}.`,
      outage !== undefined && outage.ended === undefined && `The LUN ${scsiId} does not answer.`,
      wasMissing && `The LUN ${scsiId} has no registration of this host.`,
      suspend !== undefined && !isJoining && `Writes to the LUN ${scsiId} are suspended: ${suspend}.`,
      ...preempt.map(
        (host) => `The registration of ${facts.nameOf(host)} is being removed from the LUN ${scsiId}.`,
      ),
    ]),
    ...news.verdicts.map(
      (verdict): Statement => [
        `${scsiId} ${Object.values(verdict)}`,
        `Verdict: ${explain(facts, lun, verdict)}.`,
      ],
    ),
  ];
}

function explain(
  { nameOf, self, times }: Facts,
  { scsiId, view }: LunFacts,
  { host, stage }: Verdict,
): string {
  if (stage === 'lost') return `corosync has separated ${nameOf(host)} from ${nameOf(self)}`;
  if (stage === 'over')
    return `${nameOf(host)} cannot write to the LUN ${scsiId} any more, so its journal may be replayed`;
  const silence =
    view === undefined
      ? 0
      : view.ended - (view.peers.find((peer) => peer.host === host)?.changedAt ?? view.ended);
  const why =
    silence >= times.late
      ? `it is silent on the network, and for ${seconds(silence)} on the LUN`
      : 'it still writes heartbeats, but the network has separated it, and only one side can keep its locks';
  return `${nameOf(self)} fences ${nameOf(host)} on the LUN ${scsiId}, because ${why}`;
}

function listFacts({ now, ring, luns, requested, nameOf }: Facts): readonly string[] {
  const names = (hosts: Iterable<number>): string => [...hosts].map(nameOf).join(', ') || 'no host';
  const silence = now - (ring.silentSince ?? now);
  return [
    ...(silence < 1_000
      ? []
      : [`corosync: silent for ${seconds(silence)}; the network reaches ${names(ring.heard)}`]),
    ...(requested.size === 0 ? [] : [`dlm asks for the fence of ${names(requested)}`]),
    ...luns.flatMap(({ scsiId, view, isPersistent }) => {
      if (view === undefined) return [`LUN ${scsiId}: not read yet`];
      const { ended, found, peers, registered } = view;
      return [
        `LUN ${scsiId}: read ${seconds(now - ended)} ago; ${found.reservation === undefined ? 'not ' : ''}reserved; ${isPersistent ? '' : 'no '}APTPL; registered: ${found.own > 0 ? 'this host and ' : ''}${names(registered)}`,
        ...peers.map(
          ({ host, slot, changedAt }) =>
            `  ${nameOf(host)}: ${slot.state}, heartbeat ${seconds(now - changedAt)} ago, on the side of ${names(slot.side)}`,
        ),
      ];
    }),
  ];
}
