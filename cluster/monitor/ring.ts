/** Follows corosync's ring by probes, and changes how long it waits and how many votes it expects. */
import { log } from '../../src/posix/log.ts';
import { messageOf } from '../../src/text/error-message.ts';
import type { Stall } from '../corosync-controls.ts';
import type { Decision, RingFacts } from '../witness/facts.ts';
import type { QuorumView } from '../witness/quorum-view.ts';
import type { Times } from '../witness/times.ts';
import { SingleFlight } from './single-flight.ts';

export interface RingHost {
  readonly times: Times;
  /** Sets for how many milliseconds corosync waits for silent hosts. Undefined restores its default. */
  setConsensus(milliseconds: number | undefined): Promise<void>;
  /** Makes corosync form a ring of the hosts that it hears now. */
  stopWaiting(): Promise<void>;
  /** The hosts that corosync reaches by one network, or by any. */
  askHeard(link?: number): Promise<readonly number[]>;
  askStalls(): Promise<readonly Stall[]>;
  /** Stops dlm_controld for a while, or lets it continue. */
  holdDlm(isHeld: boolean): void;
  /** Lowers the expected votes, which gives quorum to that many hosts. */
  expectVotes(votes: number): Promise<void>;
}

const never = Number.NEGATIVE_INFINITY;

/** All times are monotonic. witness/facts.ts describes the fields. */
export class Ring implements Omit<RingFacts, 'configured' | 'expectedVotes' | 'isQuorate'> {
  readonly quorum: QuorumView;
  readonly departures = new Map<number, number>();
  readonly arrivals = new Map<number, number>();
  readonly mounted = new Map<number, readonly string[]>();
  readonly startedAt = performance.now();
  answeredAt = never;
  steadyAt = never;
  heard: readonly number[] = [];
  heardSince = never;
  thawedAt = never;
  changedAt = never;
  /** When this monitor first had a steady ring. */
  firstSteadyAt = Number.POSITIVE_INFINITY;
  readonly #host: RingHost;
  readonly #flights = new SingleFlight();
  /** When the probes were sent that have not returned. */
  #pending: number[] = [];
  /** The value that corosync has, and the silence in which it was set. */
  #consensus: { readonly value: number | undefined; readonly silentSince?: number } = { value: undefined };
  #stoppedAt = never;
  #probedAt = Number.POSITIVE_INFINITY;
  /** Answers to earlier probes prove nothing. */
  #staleUntil = never;
  /** Undefined at first, because an earlier monitor may have held it. */
  #isDlmHeld: boolean | undefined;
  /** When the last silence has ended. */
  #returnedAt = never;

  constructor(host: RingHost, quorum: QuorumView) {
    this.#host = host;
    this.quorum = quorum;
  }

  get silentSince(): number | undefined {
    return this.#pending[0];
  }

  get isUpgraded(): boolean {
    return [...this.quorum.present].every((host) => this.mounted.has(host));
  }

  /**
   * Sends a probe. corosync returns it only while its token passes through all hosts.
   *
   * Each probe makes the token circle 30 times (`seqno_unchanged_const`). A lower value saves processor time, but only if all hosts have
   * it. A host with a higher value than the lowest host does not ask for a resting token, so its messages wait for up to 2 s.
   */
  probe(send: (sentAt: number) => Promise<void>): void {
    const now = performance.now();
    if (now - this.#probedAt >= this.#host.times.late) this.#noteStall(now);
    this.#probedAt = now;
    this.#pending.push(now);
    send(now).catch(() => {});
    if (this.#isSilent) this.#flights.start('heard', () => this.#askHeard());
  }

  /** After a freeze of this host, corosync first answers as if nothing had happened. */
  #noteStall(now: number): void {
    this.#staleUntil = now + this.#host.times.beat / 2;
    this.heard = [];
    this.heardSince = now;
    this.thawedAt = now;
  }

  /** Learns of a freeze from before this monitor's start. systemd replaces a monitor that was frozen for 30 s. */
  recallFreeze(): void {
    this.#attempt('corosync could not be asked for earlier freezes', async () => {
      for (const { length, age } of await this.#host.askStalls())
        if (length >= this.#host.times.late && age >= 0)
          this.thawedAt = Math.max(this.thawedAt, performance.now() - age);
    });
  }

  /**
   * Answers whether this probe has ended a silence.
   *
   * @param sentAt undefined for the probe of another host.
   */
  noteProbe(from: number, sentAt: number | undefined, mounted: readonly string[]): boolean {
    this.mounted.set(from, mounted);
    if (sentAt === undefined || sentAt <= Math.max(this.answeredAt, this.#staleUntil)) return false;
    const { late, beat } = this.#host.times;
    const hasReturned = performance.now() - this.answeredAt >= late;
    if (hasReturned) this.#returnedAt = performance.now();
    if (sentAt > this.#returnedAt + beat / 2) this.steadyAt = sentAt;
    if (this.steadyAt === sentAt) this.firstSteadyAt = Math.min(this.firstSteadyAt, sentAt);
    this.answeredAt = sentAt;
    this.#pending = this.#pending.filter((time) => time > sentAt);
    this.heard = [];
    return hasReturned;
  }

  /** Sets the hosts that are online. */
  noteHosts(hosts: readonly number[]): void {
    const now = performance.now();
    for (const host of this.quorum.present) {
      if (hosts.includes(host)) continue;
      this.noteDeparture(host);
      this.mounted.delete(host);
    }
    for (const host of hosts) if (!this.quorum.present.has(host)) this.arrivals.set(host, now);
    this.changedAt = now;
    // A new ring ends the silence.
    this.#pending = [];
    this.quorum.update(hosts, now);
  }

  /** Notes that a host has been outside of the ring. */
  noteDeparture(host: number): void {
    this.departures.set(host, this.silentSince ?? performance.now());
  }

  /** Notes that the connection to corosync has ended. The next corosync has its own consensus. */
  noteEnd(): void {
    this.#pending = [];
    this.mounted.clear();
    this.#consensus = { value: undefined };
    this.quorum.update([], performance.now());
  }

  carryOut({ consensus, stopsWaiting, holdsDlm }: Decision): void {
    if (holdsDlm !== this.#isDlmHeld) this.#host.holdDlm(holdsDlm);
    this.#isDlmHeld = holdsDlm;
    if (this.quorum.present.size === 0) return;
    const { silentSince } = this;
    // A reload of corosync restores its default, so each silence sets the value again. The token has not timed out yet.
    const isNew = this.#isSilent && silentSince !== this.#consensus.silentSince && consensus !== undefined;
    if (isNew || consensus !== this.#consensus.value) {
      this.#attempt('how long corosync waits could not be set', async () => {
        await this.#host.setConsensus(consensus);
        this.#consensus = { value: consensus, ...(silentSince === undefined ? {} : { silentSince }) };
      });
    }
    if (!stopsWaiting || performance.now() - this.#stoppedAt < this.#host.times.late) return;
    this.#attempt('corosync could not be told of dead hosts', async () => {
      this.#stoppedAt = performance.now();
      log('warning', 'corosync stops waiting for hosts that are silent on the network and on the LUNs');
      await this.#host.stopWaiting();
    });
  }

  get #isSilent(): boolean {
    return performance.now() - (this.silentSince ?? Number.POSITIVE_INFINITY) >= this.#host.times.beat * 0.9;
  }

  async #askHeard(): Promise<void> {
    const { silentSince } = this;
    const heard = await this.#host.askHeard().catch(() => []);
    if (silentSince !== this.silentSince) return;
    if (heard.some((host) => !this.heard.includes(host))) this.heardSince = performance.now();
    this.heard = heard;
  }

  #attempt(failure: string, work: () => Promise<void>): void {
    this.#flights.start(failure, () =>
      work().catch((error) => log('info', `${failure}: ${messageOf(error)}`)),
    );
  }
}
