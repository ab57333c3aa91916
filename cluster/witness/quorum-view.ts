/** Tells whether the other hosts may have continued without this one, and fenced it. */

/** How corosync counts votes. */
export interface Votes {
  /** The number of hosts of which a majority is needed. */
  readonly hosts: number;
  /** Whether one of two hosts may continue alone (`two_node`). */
  readonly twoNode: boolean;
  /** All hosts of the cluster, also those that are offline. */
  readonly members: readonly { readonly nodeId: number }[];
}

/**
 * Follows the hosts that are online. All times are milliseconds of one monotonic clock.
 *
 * A host that is cut off cannot hear that it was fenced. It only finds its key missing on a LUN. The key is also missing if the
 * target has forgotten all keys. This class knows if the host was cut off since it last saw its key.
 */
export class QuorumView {
  #votes: Votes | undefined;
  #present: ReadonlySet<number> = new Set();
  readonly #fenced = new Set<number>();
  /** Hosts that were lost while a majority stayed here. A new monitor knows of none. */
  readonly #outvoted = new Set<number>();
  /** The number of the last join of each host. */
  readonly #lastJoin = new Map<number, number>();
  #joins = 0;
  #doubtedAt = Number.NEGATIVE_INFINITY;

  /** The hosts that are online now, including this one. */
  get present(): ReadonlySet<number> {
    return this.#present;
  }

  /** How often hosts have joined. */
  get joins(): number {
    return this.#joins;
  }

  /** Whether a host has joined since {@link joins} had a value. */
  hasJoinedSince(host: number, joins: number): boolean {
    return (this.#lastJoin.get(host) ?? 0) > joins;
  }

  /** Sets how votes are counted. */
  count(votes: Votes): void {
    this.#votes = votes;
  }

  /** Sets the hosts that are online; none if corosync does not run. */
  update(present: readonly number[], now: number): void {
    // The period in which this host may be fenced must have no gap.
    if (this.mayBeFenced) this.#doubtedAt = now;
    for (const host of present) if (!this.#present.has(host)) this.#lastJoin.set(host, ++this.#joins);
    const stayed = present.filter((host) => this.#present.has(host));
    if (stayed.length * 2 > (this.#votes?.hosts ?? Number.POSITIVE_INFINITY))
      for (const host of this.#present) this.#outvoted.add(host);
    for (const host of present) this.#outvoted.delete(host);
    this.#present = new Set(present);
    for (const host of present) this.#fenced.delete(host);
    if (this.mayBeFenced) this.#doubtedAt = now;
  }

  /** Notes that a lost host can neither write nor fence other hosts. */
  fenced(host: number): void {
    if (!this.#present.has(host)) this.#fenced.add(host);
  }

  /** Whether a host is lost and was fenced. */
  hasFenced(host: number): boolean {
    return this.#fenced.has(host);
  }

  /** Whether the other hosts may continue without this one now. */
  get isCutOff(): boolean {
    if (this.#votes === undefined || this.#present.size === 0) return true;
    const { hosts, twoNode } = this.#votes;
    if (hosts === 1) return false;
    return twoNode ? this.#present.size < 2 : this.#present.size * 2 <= hosts;
  }

  /** Whether others may be fencing this host now: it is cut off, and has not fenced them first. */
  get mayBeFenced(): boolean {
    if (!this.isCutOff) return false;
    if (this.#votes?.twoNode !== true || this.#present.size !== 1) return true;
    // A host that was fenced, or has left the cluster, cannot fence this one.
    return !this.#votes.members.some(({ nodeId }) => this.#fenced.has(nodeId));
  }

  /**
   * Whether an absent host may continue without this one. It does not know of hosts that have booted since the split, so it can fence a
   * majority that has them.
   */
  get hasRival(): boolean {
    const isRival = (host: number): boolean =>
      !this.#present.has(host) && !this.#fenced.has(host) && !this.#outvoted.has(host);
    return this.#votes?.members.some(({ nodeId }) => isRival(nodeId)) === true;
  }

  /** Whether the present hosts need no LUN to know that they continue. More than half of the hosts could start without them. */
  get isBacked(): boolean {
    return (
      !this.hasRival && !this.mayBeFenced && this.#present.size * 2 >= (this.#votes?.members.length ?? 0)
    );
  }

  /** Whether this host may have been fenced since a time without hearing of it. */
  wasInDoubtSince(time: number): boolean {
    return this.mayBeFenced || this.#doubtedAt >= time;
  }
}
