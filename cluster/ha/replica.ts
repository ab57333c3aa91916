/** This host's copy of the state, and its exchange with the other hosts. */
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import type { HaCluster, HaHost, HaTask } from './ports.ts';
import {
  afterDeath,
  type HaState,
  type HostEntry,
  isLive,
  mergeStates,
  needsLease,
  withEntry,
} from './state.ts';

/** Milliseconds between two tries of an exchange. */
const pause = 500;

type Change = Partial<Pick<HostEntry, 'phase' | 'role' | 'isStarted' | 'isExcluded'>>;

export class Replica {
  readonly #host: HaHost;
  readonly #cluster: HaCluster;
  #state: HaState | undefined;
  /** Counts changes of the hosts that are online. */
  #memberships = 0;
  /** Counts the reasons for an exchange, and those that an exchange has covered. */
  #news = 1;
  #exchanged = 0;

  constructor(host: HaHost, cluster: HaCluster) {
    this.#host = host;
    this.#cluster = cluster;
    this.merge(host.store.read());
    // The proposal has ended with the earlier monitor.
    if (this.own?.role === 'candidate') this.change({ role: 'member' });
  }

  /** Undefined if HA was never enabled. */
  get state(): HaState | undefined {
    return this.#state;
  }

  get own(): HostEntry | undefined {
    return this.#state && this.#findOwn(this.#state);
  }

  get others(): readonly HostEntry[] {
    return this.#state?.hosts.filter(({ uuid }) => uuid !== this.#host.uuid) ?? [];
  }

  /** Whether the copies of the hosts may differ. */
  get needsExchange(): boolean {
    return this.own?.phase === 'disarming' || (this.#state?.isOn === true && this.#exchanged < this.#news);
  }

  /** Whether no other part of the cluster can decide without this host. */
  get mayDecide(): boolean {
    return !this.#cluster.quorum.mayBeFenced || this.#isLastHost;
  }

  /** The last host has no quorum after the others were shut down. They cannot return to the LUN without hearing or fencing it. */
  get #isLastHost(): boolean {
    if (this.#state === undefined || this.others.some(isLive)) return false;
    const reading = this.#cluster.lastReading(this.#state.lun);
    return reading?.hosts.length === 0 && performance.now() - reading.at < this.#state.timeout;
  }

  /** Notes that hosts have joined or left. */
  noteMembership(): void {
    this.#memberships += 1;
    this.#news += 1;
  }

  /** Changes this host's entry. */
  change(change: Change): void {
    const { state, own } = this;
    if (state === undefined || own === undefined || isDeepStrictEqual(own, { ...own, ...change })) return;
    this.publish(withEntry(state, this.#revise(own, change)));
  }

  /** Marks another host as down. */
  markDown(entry: HostEntry): void {
    if (this.#state !== undefined) this.publish(withEntry(this.#state, afterDeath(entry)));
  }

  /** Saves a change that the other hosts must learn. */
  publish(state: HaState): void {
    this.merge(state);
    this.#news += 1;
  }

  merge(other: HaState | undefined): void {
    const merged = mergeStates(this.#state, other);
    if (merged === undefined) return;
    if (this.#isDeclaredDead(merged))
      this.#host.reset('The other hosts have declared it dead, and may have started its VMs');
    const state = this.#correctOwn(merged);
    if (state !== merged) this.#news += 1;
    if (isDeepStrictEqual(state, this.#state)) return;
    this.#host.store.write(state, needsLease(this.#findOwn(state)));
    this.#state = state;
  }

  #findOwn({ hosts }: HaState): HostEntry | undefined {
    return hosts.find(({ uuid }) => uuid === this.#host.uuid);
  }

  /** This can happen to a virtual machine that was paused together with its watchdog. */
  #isDeclaredDead(merged: HaState): boolean {
    const { own } = this;
    if (own?.boot !== this.#host.boot || !isLive(own) || merged.epoch !== this.#state?.epoch) return false;
    return (this.#findOwn(merged)?.life ?? 0) > own.life;
  }

  /** Corrects this host's entry after a boot, or after HA was disabled. */
  #correctOwn(state: HaState): HaState {
    const own = this.#findOwn(state);
    if (own === undefined) return state;
    if (isLive(own) && own.boot !== '' && own.boot !== this.#host.boot)
      return withEntry(state, afterDeath(own));
    return !state.isOn && own.phase === 'armed'
      ? withEntry(state, this.#revise(own, { phase: 'disarming' }))
      : state;
  }

  #revise(own: HostEntry, change: Change): HostEntry {
    return { ...own, ...change, revision: own.revision + 1, boot: this.#host.boot };
  }

  /** Handles the copy of another host. A reply reaches that host before its request ends, because messages keep their order. */
  async receive({ ha, isReply }: HaTask): Promise<void> {
    this.merge(ha ?? undefined);
    if (isReply || this.#state === undefined || isDeepStrictEqual(this.#state, ha)) return;
    await this.#cluster.tell({ ha: this.#state, isReply: true });
  }

  /**
   * Returns after a quorum of hosts has saved this copy, and this host has merged theirs. Any two quorums share a host. So of two hosts
   * that change their entries and then exchange, at least one sees the change of the other.
   */
  async exchange(): Promise<void> {
    const [memberships, news, own] = [this.#memberships, this.#news, this.own];
    await this.#cluster.ask({ ha: this.#state ?? null });
    if (memberships !== this.#memberships)
      throw new Error('Hosts have joined or left the cluster meanwhile.');
    if (!this.mayDecide)
      throw new Error('This host does not hear a majority of the hosts; see gfs2-sr cluster status.');
    this.#exchanged = Math.max(this.#exchanged, news);
    if (own?.phase === 'disarming' && own.revision === this.own?.revision) this.change({ phase: 'disarmed' });
  }

  /** Repeats an exchange until it succeeds. After the monotonic time `end`, rejects with the last failure. */
  async exchangeBefore(end: number): Promise<void> {
    for (; ; await sleep(pause)) {
      try {
        return await this.exchange();
      } catch (error) {
        if (performance.now() >= end) throw error;
      }
    }
  }
}
