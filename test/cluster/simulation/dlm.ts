/** A fake dlm_controld of one host, with the rules of dlm 4.2 (daemon_cpg.c): when it fences, and when gfs2 replays journals. */
import type { Change, Node } from './corosync.ts';
import type { SimulatedHost } from './host.ts';
import type { Pool } from './pool.ts';

/** Milliseconds: `post_join_delay`, the pause between two tries, and the longest start of the fence agent. */
const postJoinDelay = 30_000;
const pause = 1_000;
const agentStart = 3_000;

export class Dlm {
  readonly node: Node;
  /** Whether it has stopped cleanly, so that nobody fences its host. */
  hasLeft = false;
  /** Whether it has had a lockspace. */
  hasState = false;
  /** Whether the monitor has stopped it. */
  isHeld = false;
  /** `stateful_merge_wait`: more members have returned with locks than have stayed. It lasts until none of them is left. */
  isUndecided = false;
  readonly #pool: Pool;
  readonly #host: SimulatedHost;
  /** The hosts that must be fenced. At the start, these are all others. */
  readonly #unfenced: Set<number>;
  /** The hosts that were members, or were fenced. */
  readonly #known = new Set<number>();
  /** When each host was last lost. */
  readonly #lostAt = new Map<number, number>();
  /** The members that have joined with locks of their own while this host had some, too. */
  #merged: readonly Node[] = [];
  #joinedAt: number;
  #isWorking = false;

  constructor(pool: Pool, host: SimulatedHost, node: Node) {
    this.#pool = pool;
    this.#host = host;
    this.node = node;
    this.#unfenced = new Set(pool.hosts.filter((other) => other !== host).map(({ id }) => id));
    this.#joinedAt = pool.clock.now;
    void this.work();
  }

  /** Whether locks are granted. */
  get isReady(): boolean {
    return (
      this.#mayAct &&
      this.#peers.every((dlm) => !dlm.isHeld && dlm.#unfenced.size === 0 && dlm.#merged.length === 0)
    );
  }

  /** The missing hosts that it need not fence. */
  get gone(): readonly number[] {
    return [...this.#known].filter(
      (id) => !this.#unfenced.has(id) && !this.node.ring.some((node) => node.id === id),
    );
  }

  mustFence(host: number): boolean {
    return this.#unfenced.has(host);
  }

  get #mayAct(): boolean {
    const { corosync } = this.#pool;
    return corosync.votes.isQuorate(this.node) && corosync.isRunning(this.node);
  }

  get #peers(): readonly Dlm[] {
    return this.node.ring.flatMap((node) => this.#pool.dlmOf(node) ?? []);
  }

  noteChange({ lost, joined }: Change): void {
    const { now } = this.#pool.clock;
    for (const node of lost) {
      this.#lostAt.set(node.id, now);
      if (!this.#pool.dlmOf(node)?.hasLeft && !this.#merged.includes(node)) this.#unfenced.add(node.id);
    }
    this.#merged = this.#merged.filter((node) => !lost.includes(node));
    for (const node of joined) {
      this.#joinedAt = now;
      this.#known.add(node.id);
      // A host that has restarted needs no fence.
      if (this.hasState && this.#pool.dlmOf(node)?.hasState) this.#merged = [...this.#merged, node];
      else this.#unfenced.delete(node.id);
    }
    // Members tell a new host which of the others are fenced.
    for (const peer of this.#peers) {
      for (const id of peer.gone) if (!this.#known.has(id)) this.#noteFence(id);
    }
    void this.work();
  }

  #noteFence(id: number): void {
    this.#unfenced.delete(id);
    this.#known.add(id);
  }

  /** Stops members with stale locks, fences lost hosts one after the other, and then replays their journals. */
  async work(): Promise<void> {
    if (this.#isWorking) return;
    this.#isWorking = true;
    const { clock } = this.#pool;
    for (let tries = 0; this.node.isUp; await clock.sleep(pause)) {
      if (!this.#mayAct || !this.#host.hasDlm || this.isHeld) continue;
      const outnumbers = !this.#pool.isPair && this.#merged.length * 2 > this.node.ring.length;
      this.isUndecided = outnumbers || (this.isUndecided && this.#merged.length > 0);
      if (this.isReady) {
        this.#pool.replayBy(this.#host);
        break;
      }
      this.#stopMerged();
      const [victim] = this.#unfenced;
      const isBlocked = !this.#pool.isPair && this.#merged.length > 0;
      if (victim === undefined || isBlocked || clock.now - this.#joinedAt < postJoinDelay) continue;
      // The lowest host tries first, and each failure passes the task on.
      const actors = this.#peers.filter(
        (dlm) => dlm.#unfenced.has(victim) && !this.#merged.includes(dlm.node),
      );
      if (actors[0] === this) await (actors[tries++ % actors.length] ?? this).#fence(victim);
    }
    this.#isWorking = false;
  }

  async #fence(victim: number): Promise<void> {
    const [pool, host] = [this.#pool, this.#host];
    await pool.clock.sleep(pool.random.below(agentStart));
    try {
      if (!this.node.isUp || !this.#unfenced.has(victim)) return;
      await host.run((monitor) => monitor.fence(victim));
    } catch (error) {
      pool.tell(`host${host.id} cannot fence host${victim}: ${(error as Error).message}`);
      return;
    }
    if (!this.node.isUp || !this.#unfenced.has(victim)) return;
    pool.tell(`the dlm of host${host.id} has fenced host${victim}`);
    for (const peer of this.#peers) if (peer.node.id !== victim) peer.#noteFence(victim);
    for (const node of this.#merged) if (node.id === victim) this.#stop(node);
  }

  #stopMerged(): void {
    const [pool, merged] = [this.#pool, this.#merged];
    const { quorateSince = 0 } = pool.corosync.votes.of(this.node);
    const leadsHalf = this.node.ring[0] === this.node && merged.length * 2 <= this.node.ring.length;
    for (const node of merged) {
      const hasKeptQuorum = quorateSince < (this.#lostAt.get(node.id) ?? 0);
      if (pool.isPair ? !this.#unfenced.has(node.id) : hasKeptQuorum || leadsHalf) this.#stop(node);
    }
  }

  #stop(node: Node): void {
    this.#pool.tell(
      `the dlm of host${this.#host.id} stops host${node.id}, which has returned with stale locks`,
    );
    const [{ hosts, excuses, clock }, { isUpgraded, hasSlept }] = [this.#pool, this.#host];
    const victim = hosts[node.id - 1] as SimulatedHost;
    if (hasSlept && !isUpgraded)
      excuses.grant(victim, 'a host with an older version had returned from a freeze');
    // Both sides can send that message before either receives one.
    clock.after(100, () => node.isUp && victim.loseCorosync());
  }
}
