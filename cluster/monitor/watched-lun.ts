/** What the monitor knows about one LUN of this host. */
import type { GuardedLun } from '../guard/requests.ts';
import type { Key } from '../reservations/index.ts';
import type { LunFacts } from '../witness/facts.ts';
import type { Slot } from '../witness/slot.ts';
import { observe, type View } from '../witness/view.ts';
import { Heartbeat } from './heartbeat.ts';
import { type Answers, LunReader } from './lun-reader.ts';
import { LunRegistration } from './lun-registration.ts';

export interface BeatOutcome {
  /** Whether other hosts can see that this one is alive, if they can at all. */
  readonly hasWorked: boolean;
  /** Whether the reading has shown a valid registration. A dead path can delay the registration of all paths for much longer. */
  readonly hasKey?: boolean;
}

/** All times are monotonic. witness/facts.ts describes the fields. */
export class WatchedLun {
  readonly scsiId: string;
  readonly key: Key;
  readonly isInherited: boolean;
  readonly reader = new LunReader();
  readonly registration: LunRegistration;
  readonly heartbeat: Heartbeat;
  view: View | undefined;
  durable: Slot | undefined;
  isJoining: boolean;
  isPersistent = false;
  outage: LunFacts['outage'];
  safeAt = performance.now();
  /** Whether a later monitor would find a note of `safeAt`. Undefined after a failed change of that note. */
  isNotedUnsafe: boolean | undefined = false;
  provenAt = Number.NEGATIVE_INFINITY;
  unprovenSince: number | undefined;
  wasMissing = false;
  isNoted = false;
  /** Whether this host is registering paths now. */
  isRegistering = false;
  /** The start of the last heartbeat that was completed with a valid registration. For a host without a slot, of the last reading. */
  beatAt: number | undefined;
  /** Since when the LUN does not answer, and why. */
  silence: { readonly since: number; readonly why: string } | undefined;
  /** Since when other hosts reach the LUN while it does not answer this one. */
  reachedSince: number | undefined;
  /** Why this host could not reserve the LUN. */
  whyOpen: string | undefined;
  state: Omit<GuardedLun, 'scsiId'> = { state: 'silent' };
  #hasForgotten = false;

  constructor(scsiId: string, key: Key, isJoining: boolean) {
    this.scsiId = scsiId;
    this.key = key;
    this.isJoining = isJoining;
    this.isInherited = !isJoining;
    this.registration = new LunRegistration(key);
    this.heartbeat = new Heartbeat(key);
  }

  get own(): Slot | undefined {
    return this.heartbeat.own;
  }

  get isReplaced(): boolean {
    return this.reader.replacement !== undefined;
  }

  get facts(): LunFacts {
    const { scsiId, view, own, durable, isJoining, isPersistent, isReplaced, outage } = this;
    const { safeAt, provenAt, unprovenSince, wasMissing, isNoted, isInherited } = this;
    return {
      scsiId,
      view,
      own,
      durable,
      isJoining,
      isInherited,
      isPersistent,
      isReplaced,
      outage,
      safeAt,
      provenAt,
      unprovenSince,
      wasMissing,
      isNoted,
    };
  }

  /** @param durable this host's slot before the reading. */
  noteReading(answers: Answers, durable: Slot | undefined): View {
    const isFirst = this.view === undefined;
    this.view = observe(this.view, answers, this.key);
    if (isFirst && !this.isJoining) this.heartbeat.adopt(this.view);
    this.durable = durable;
    Object.assign(this, answers.rare);
    // Some arrays promise to keep registrations, and lose them in a failover.
    this.#hasForgotten ||= answers.found.own === 0 && answers.found.reservation === undefined;
    this.isPersistent &&= !this.#hasForgotten;
    this.silence = undefined;
    this.reachedSince = undefined;
    if (answers.found.reservation !== undefined) this.whyOpen = undefined;
    if (answers.found.own === 0) {
      this.wasMissing = true;
      this.unprovenSince ??= answers.began;
    }
    return this.view;
  }

  /** Notes that the last reading has shown a valid registration. */
  noteProof({ began }: View): void {
    this.wasMissing = false;
    this.unprovenSince = undefined;
    this.provenAt = began;
  }

  /** Notes the result of a reading and its heartbeat. */
  noteOutcome(began: number, { hasWorked, hasKey }: BeatOutcome): void {
    const { outage } = this;
    const lasts = outage !== undefined && outage.ended === undefined;
    if (!hasWorked && !lasts) this.outage = { began };
    if (hasWorked && lasts) this.outage = { ...outage, ended: performance.now() };
    if (!hasWorked || (this.wasMissing && !hasKey)) return;
    this.beatAt = began;
    this.safeAt = Math.max(this.safeAt, began);
  }
}
