/** Collects the facts for witness/decide.ts, and carries out the parts of its decision that need no LUN. */
import { log } from '../../src/posix/log.ts';
import { messageOf } from '../../src/text/error-message.ts';
import type { GuardedLuns } from '../guard/guarded-luns.ts';
import type { GuardedLun } from '../guard/requests.ts';
import { hostBeside } from '../reservations/keys.ts';
import { type Account, Accountant } from '../witness/account.ts';
import { decide } from '../witness/decide.ts';
import type { Decision, Facts, LunDecision } from '../witness/facts.ts';
import type { Times } from '../witness/times.ts';
import type { Contact } from './contact.ts';
import type { WatchedLun } from './watched-lun.ts';
import { WriteSuspension, type WriteSuspensionHost } from './write-suspension.ts';

export interface RefereeHost extends WriteSuspensionHost {
  readonly times: Times;
  readonly hasPowerFencing: boolean;
  readonly guarded: GuardedLuns;
  /** The numbers of the hosts in corosync's configuration file. */
  configuredHosts(): readonly number[];
  /** Resets the host at once. */
  reset(why: string): void;
  /** Records a change of the decision, without waiting. Fake hosts may lack it. */
  record?: ((account: Account) => void) | undefined;
}

export class Referee {
  /** By SCSI id. */
  readonly luns = new Map<string, WatchedLun>();
  readonly writes: WriteSuspension;
  /** The leases of high availability, by host. Undefined while it is off. */
  leases = (): ReadonlyMap<number, number> | undefined => undefined;
  readonly #host: RefereeHost;
  readonly #contact: Contact;
  /** One entry for each fence that dlm waits for. */
  readonly #requests: number[] = [];
  readonly #accountant = new Accountant();

  constructor(host: RefereeHost, contact: Contact) {
    this.#host = host;
    this.#contact = contact;
    this.writes = new WriteSuspension(host);
  }

  get configured(): readonly number[] {
    return this.#contact.facts?.members.map(({ nodeId }) => nodeId) ?? this.#host.configuredHosts();
  }

  /** Notes that dlm waits for the fence of a host, until the result is disposed of. */
  request(host: number): Disposable {
    this.#requests.push(host);
    return { [Symbol.dispose]: () => void this.#requests.splice(this.#requests.indexOf(host), 1) };
  }

  /** Decides. Resets this host, suspends its writes and instructs corosync, if that is the decision. */
  decide(): Decision {
    const { facts, ring, quorum } = this.#contact;
    const [luns, { configured }] = [[...this.luns.values()], this];
    for (const lun of luns) {
      if (quorum.isBacked && !quorum.wasInDoubtSince(Math.max(lun.provenAt, ring.firstSteadyAt)))
        lun.safeAt = Math.max(lun.safeAt, ring.steadyAt);
    }
    const { answeredAt, steadyAt, silentSince, heard, heardSince, changedAt, departures, isUpgraded } = ring;
    const leases = this.leases();
    const known: Facts = {
      now: performance.now(),
      times: this.#host.times,
      self: facts?.nodeId ?? (luns[0] && hostBeside(luns[0].key, luns[0].key)) ?? 0,
      hasPowerFencing: this.#host.hasPowerFencing,
      ring: {
        ...{
          quorum,
          configured,
          answeredAt,
          steadyAt,
          silentSince,
          heard,
          heardSince,
          startedAt: ring.startedAt,
          thawedAt: ring.thawedAt,
          mounted: ring.mounted,
          arrivals: ring.arrivals,
          changedAt,
          departures,
          isUpgraded,
        },
        expectedVotes: facts?.hosts ?? configured.length,
        isQuorate: facts?.quorate ?? true,
      },
      luns: luns.map((lun) => lun.facts),
      requested: new Set(this.#requests),
      hasHa: leases !== undefined,
      leases: leases ?? new Map(),
      nameOf: (host) => facts?.members.find(({ nodeId }) => nodeId === host)?.name ?? `node ${host}`,
    };
    const decision = decide(known);
    const account = this.#host.record && this.#accountant.note(known, decision);
    if (account !== undefined) this.#host.record?.(account);
    for (const lun of luns) {
      const step = decision.luns.get(lun.scsiId);
      if (step === undefined) continue;
      if (step.suspend !== undefined && !lun.isJoining) this.writes.set(lun.scsiId, true);
      lun.state = stateOf(lun, step);
    }
    if (decision.reset !== undefined) this.#host.reset(decision.reset);
    for (const host of decision.fenced) quorum.fenced(host);
    ring.carryOut(decision);
    for (const lun of luns) if (!lun.isJoining) this.#noteSafety(lun);
    return decision;
  }

  #noteSafety(lun: WatchedLun): void {
    const isUnsafe = performance.now() - lun.safeAt >= this.#host.times.late;
    if (isUnsafe === lun.isNotedUnsafe) return;
    try {
      this.#host.guarded.noteUnsafe(lun.scsiId, isUnsafe ? lun.safeAt : undefined);
      lun.isNotedUnsafe = isUnsafe;
    } catch (error) {
      if (lun.isNotedUnsafe !== undefined)
        log('error', `a new monitor would not know the state of the LUN ${lun.scsiId}: ${messageOf(error)}`);
      lun.isNotedUnsafe = undefined;
    }
  }

  /** The same, with the part for one LUN. Undefined if the LUN was released. */
  decideOn(lun: WatchedLun): LunDecision | undefined {
    return this.luns.get(lun.scsiId) === lun ? this.decide().luns.get(lun.scsiId) : undefined;
  }
}

/** After fewer refused heartbeats, the registration of a new path may still be under way. */
const lastingRefusals = 10;

function stateOf(lun: WatchedLun, { end, suspend }: LunDecision): Omit<GuardedLun, 'scsiId'> {
  const { view, silence, reader } = lun;
  if (reader.replacement !== undefined) return { state: 'replaced', why: reader.replacement };
  if (end !== undefined) return { state: 'fenced', why: end };
  if (silence !== undefined) return { state: 'silent', why: silence.why };
  if (view === undefined) return { state: 'silent' };
  if (lun.wasMissing)
    return {
      state: 'unknown',
      why: 'The target has forgotten this host, which has not registered again yet. If that lasts, repair the network between the hosts',
    };
  if (lun.heartbeat.refusals >= lastingRefusals)
    return {
      state: 'unknown',
      why: "The array lists this host's key, and refuses its writes. Restart this host, and test the array with: gfs2-sr pool validate",
    };
  if (suspend !== undefined) return { state: 'held', why: suspend };
  if (view.found.reservation !== undefined) return { state: 'well' };
  return { state: 'open', why: lun.whyOpen ?? 'Its reservation has ended' };
}
