/** How corosync 3.1.7 counts votes with `wait_for_all`, and with `two_node` for two hosts (votequorum.c). */
import type { Node } from './corosync.ts';

export interface Votes {
  expected: number;
  /** True at the start, and again after each loss of quorum. */
  waitsForAll: boolean;
  /** When it got its quorum. Undefined while it has none. */
  quorateSince: number | undefined;
}

export class Votequorum {
  readonly #hosts: number;
  readonly #votes = new WeakMap<Node, Votes>();

  constructor(hosts: number) {
    this.#hosts = hosts;
  }

  of(node: Node): Votes {
    const votes = this.#votes.get(node) ?? {
      expected: this.#hosts,
      waitsForAll: true,
      quorateSince: undefined,
    };
    this.#votes.set(node, votes);
    return votes;
  }

  isQuorate(node: Node | undefined): boolean {
    return node !== undefined && this.of(node).quorateSince !== undefined;
  }

  /** Counts the votes of a new ring. Hosts without quorum take over the view of those that had it. */
  count(ring: readonly Node[]): void {
    const all = ring.map((node) => this.of(node));
    const quorate = all.filter(({ quorateSince }) => quorateSince !== undefined);
    const expected = Math.max(
      ring.length,
      ...(quorate.length > 0 ? quorate : all).map((votes) => votes.expected),
    );
    const waits = all.every(({ waitsForAll }) => waitsForAll) && ring.length !== expected;
    const isQuorate = !waits && (this.#hosts === 2 || ring.length * 2 > expected);
    for (const votes of all) {
      const quorateSince = isQuorate ? (votes.quorateSince ?? performance.now()) : undefined;
      Object.assign(votes, { expected, waitsForAll: !isQuorate, quorateSince });
    }
  }

  /** `corosync-quorumtool -e` */
  expect({ ring }: Node, expected: number): void {
    if (expected < ring.length) throw new Error('Unable to set expected votes: CS_ERR_INVALID_PARAM');
    for (const node of ring) this.of(node).expected = expected;
    this.count(ring);
  }
}
