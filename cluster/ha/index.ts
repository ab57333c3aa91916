/** The monitor's part in xapi's high availability (HA): docs/high-availability.md. */
import { rest } from '../../src/wait.ts';
import { Election } from './election.ts';
import { Lease } from './lease.ts';
import { LostHosts } from './lost-hosts.ts';
import type { HaCluster, HaHost } from './ports.ts';
import { Replica } from './replica.ts';
import { Scripts } from './scripts.ts';
import { down, type HostEntry, isLive, type Phase } from './state.ts';

/** HA, as one host sees it. Hosts are named by their numbers. */
export interface HaSummary {
  readonly phase: Phase;
  readonly coordinator?: number;
  /** Hosts that were lost without a lease. They count as live, because their VMs may still run. */
  readonly unproven: readonly number[];
  /** Whether xapi has stopped asking for lost hosts. */
  readonly isXapiSilent: boolean;
}

/** Milliseconds between two checks. */
const pause = 1_000;
/** xapi asks every 20 s, but not while it starts VMs. */
const xapiSilence = 300_000;
/** For the last message before a shutdown. */
const leaveTimeout = 5_000;

export class HighAvailability {
  readonly replica: Replica;
  readonly lease: Lease;
  readonly election: Election;
  readonly scripts: Scripts;
  readonly #cluster: HaCluster;
  readonly #lost: LostHosts;

  constructor(host: HaHost, cluster: HaCluster) {
    this.#cluster = cluster;
    this.replica = new Replica(host, cluster);
    this.lease = new Lease(host, cluster, this.replica);
    this.election = new Election(host, cluster, this.replica);
    this.scripts = new Scripts(host, cluster, this.replica, this.election);
    this.#lost = new LostHosts(host, cluster, this.replica);
  }

  /** Undefined while HA is off. */
  get summary(): HaSummary | undefined {
    const { state, own } = this.replica;
    if (state?.isOn !== true || own === undefined) return undefined;
    const coordinator = state.hosts.find(({ role }) => role === 'coordinator')?.nodeId;
    return {
      phase: own.phase,
      ...(coordinator === undefined ? {} : { coordinator }),
      unproven: this.#unproven.map(({ nodeId }) => nodeId),
      isXapiSilent: own.isStarted && performance.now() - this.scripts.calledAt > xapiSilence,
    };
  }

  /** The milliseconds of the lease of each host that has one. Undefined while HA is off. */
  get leases(): ReadonlyMap<number, number> | undefined {
    const { state, others } = this.replica;
    if (state?.isOn !== true) return undefined;
    return new Map(
      others.filter(({ phase }) => phase === 'armed').map(({ nodeId }) => [nodeId, state.timeout]),
    );
  }

  get #unproven(): readonly HostEntry[] {
    const { present } = this.#cluster.quorum;
    if (present.size === 0) return [];
    return this.replica.others.filter(
      (host) => isLive(host) && host.phase !== 'armed' && !present.has(host.nodeId),
    );
  }

  /** Keeps the lease and the state current while the process lives. */
  async follow(signal: AbortSignal): Promise<void> {
    await Promise.all([this.lease.keep(signal), this.#followHosts(signal)]);
  }

  async #followHosts(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      // Both fail while hosts join or leave. The next check repeats them.
      await this.#lost.check().catch(() => {});
      if (this.replica.needsExchange) await this.replica.exchange().catch(() => {});
      await rest(pause, signal);
    }
  }

  /** Notes that hosts have joined or left. */
  noteMembership(): void {
    this.replica.noteMembership();
    this.#lost.noteMembership();
  }

  /** Marks the hosts that were lost without a lease as down. An admin has confirmed that they are off. */
  async confirmOff(): Promise<void> {
    await this.replica.exchange();
    for (const entry of this.#unproven) this.replica.markDown(entry);
    await this.replica.exchange();
  }

  /** Tells the other hosts that this one shuts down. A host that xapi has not disarmed keeps its lease, because it may still run VMs. */
  async leave(): Promise<void> {
    const { state, own } = this.replica;
    if (own?.phase !== 'disarming' && own?.phase !== 'disarmed') return;
    this.replica.change(down);
    // Hosts that are online save the change also if they have no quorum.
    if (state?.isOn === true)
      await this.replica.exchangeBefore(performance.now() + leaveTimeout).catch(() => {});
  }
}
