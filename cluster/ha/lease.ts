/**
 * The lease makes sure that a lost host is reset before its VMs start elsewhere. A fence alone does not stop VMs on other SRs.
 *
 * A host renews its lease when it completes a heartbeat on the heartbeat SR's LUN, or hears a quorum of at least half of the hosts.
 * A fenced host can do neither.
 */
import { log } from '../../src/posix/log.ts';
import { messageOf } from '../../src/text/error-message.ts';
import { rest } from '../../src/wait.ts';
import type { HaCluster, HaHost } from './ports.ts';
import type { Replica } from './replica.ts';
import { needsLease } from './state.ts';

/**
 * The watchdog's timeout in seconds. It is shorter than `WatchdogSec` of the monitor's unit, because the kernel feeds the watchdog once
 * more when systemd kills a hanging monitor.
 */
export const watchdogTimeout = 25;
/** Milliseconds between two checks, and the age of a reading at which the host asks its peers. */
const pause = 1_000;
const staleReading = 4_000;
/** How many checks in a row must find the end. A monitor that was stalled gets that long for a renewal. */
const checksInARow = 3;

/** `none`: the host needs no lease. `ended`: the watchdog must not be fed. */
export type LeaseState = 'none' | 'valid' | 'ended';

export class Lease {
  readonly #host: HaHost;
  readonly #cluster: HaCluster;
  readonly #replica: Replica;
  readonly #startedAt = performance.now();
  #heardAt = Number.NEGATIVE_INFINITY;
  /** The last renewal that this monitor or an earlier one has noted. */
  #notedAt = Number.NEGATIVE_INFINITY;
  #hasWarned = false;
  #isAsking = false;

  constructor(host: HaHost, cluster: HaCluster, replica: Replica) {
    this.#host = host;
    this.#cluster = cluster;
    this.#replica = replica;
    // A restart is no renewal, so restarts cannot keep a lost host alive.
    this.#useStore(() => {
      this.#notedAt = host.store.readRenewal() ?? this.#notedAt;
    });
  }

  get state(): LeaseState {
    if (!needsLease(this.#replica.own)) return 'none';
    return this.#age < this.#timeout ? 'valid' : 'ended';
  }

  get #timeout(): number {
    return this.#replica.state?.timeout ?? 0;
  }

  get #renewedAt(): number {
    const reading = this.#cluster.lastReading(this.#replica.state?.lun ?? '');
    return Math.max(this.#notedAt, this.#heardAt, reading?.at ?? Number.NEGATIVE_INFINITY);
  }

  get #age(): number {
    return performance.now() - this.#renewedAt;
  }

  /** Renews the lease, and resets this host after its end. */
  async keep(signal: AbortSignal): Promise<void> {
    for (let ends = 0; !signal.aborted;) {
      if (this.state !== 'none') this.#note();
      if (this.state !== 'none' && this.#age > staleReading) void this.#askPeers();
      const hadTime = performance.now() - this.#startedAt >= this.#timeout;
      ends = this.state === 'ended' && hadTime ? ends + 1 : 0;
      if (ends >= checksInARow)
        this.#host.reset(`It has lost the other hosts and the heartbeat SR for ${this.#timeout / 1000} s`);
      await rest(pause, signal);
    }
  }

  #note(): void {
    const at = this.#renewedAt;
    if (at === this.#notedAt) return;
    this.#useStore(() => {
      this.#host.store.noteRenewal(at);
      this.#notedAt = at;
    });
  }

  /** Without the note, a new monitor only has less time for its first renewal. */
  #useStore(work: () => void): void {
    try {
      work();
    } catch (error) {
      if (!this.#hasWarned)
        log('warning', `the lease does not outlast a restart of the monitor: ${messageOf(error)}`);
      this.#hasWarned = true;
    }
  }

  async #askPeers(): Promise<void> {
    if (this.#isAsking) return;
    this.#isAsking = true;
    const before = performance.now();
    const { quorum } = this.#cluster;
    if ((await this.#cluster.hasAllMessages()) && quorum.isBacked && !quorum.wasInDoubtSince(before))
      this.#heardAt = before;
    this.#isAsking = false;
  }
}
