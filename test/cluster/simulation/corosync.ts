/** A fake corosync for several hosts: membership, and messages that all members receive in the same order. */
import { EventQueue } from '../../../cluster/group/event-queue.ts';
import type { Group, GroupEvent, GroupMember } from '../../../cluster/group/index.ts';
import { PluginError } from '../../../src/smapi/errors.ts';
import type { Clock } from './clock.ts';

/** Milliseconds until a host counts as lost. */
export const tokenTimeout = 1_500;

interface Node {
  readonly id: number;
  isUp: boolean;
  isFrozen: boolean;
  /** `wait_for_all`: a host has no quorum until it has seen all hosts, or a host that has. */
  waitsForAll: boolean;
  /** Hosts with the same number can communicate. */
  side: number;
  /** The membership that this host knows, and its number. */
  ring: number;
  seen: readonly number[];
  /** The members that were left after the last change, before new ones joined. */
  kept: readonly number[];
  monitor: EventQueue<GroupEvent> | undefined;
}

export class Corosync {
  /** Milliseconds until a message arrives. */
  latency = 2;
  /** When the last message arrives. Later ones cannot overtake it. */
  #lastArrival = 0;
  readonly #clock: Clock;
  readonly #nodes: readonly Node[];
  #rings = 0;
  /** Called after each change of membership. */
  readonly #onChange: () => void;

  constructor(clock: Clock, count: number, onChange: () => void) {
    this.#clock = clock;
    this.#onChange = onChange;
    this.#nodes = Array.from({ length: count }, (_, index) => ({
      id: index + 1,
      isUp: false,
      isFrozen: false,
      waitsForAll: true,
      side: 0,
      ring: 0,
      seen: [],
      kept: [],
      monitor: undefined,
    }));
  }

  /** The members that a host knows; none if its corosync does not run. */
  seenBy(id: number): readonly number[] {
    const node = this.#node(id);
    return node.isUp ? node.seen : [];
  }

  keptBy(id: number): readonly number[] {
    return this.#node(id).kept;
  }

  waitsForAll(id: number): boolean {
    return this.#node(id).waitsForAll;
  }

  start(id: number): void {
    Object.assign(this.#node(id), { isUp: true, isFrozen: false, waitsForAll: true, seen: [], ring: 0 });
    this.#formSoon(200);
  }

  end(id: number): void {
    const node = this.#node(id);
    node.monitor?.end(gone());
    Object.assign(node, { isUp: false, isFrozen: false, monitor: undefined });
    this.#formSoon(tokenTimeout);
  }

  freeze(id: number, isFrozen: boolean): void {
    this.#node(id).isFrozen = isFrozen;
    this.#formSoon(tokenTimeout);
  }

  /** Moves a host to another side of a split network. */
  move(id: number, side: number): void {
    this.#node(id).side = side;
    this.#formSoon(tokenTimeout);
  }

  join(id: number): Group {
    const node = this.#node(id);
    if (!node.isUp || node.seen.length === 0) throw gone();
    // A join is a message, so it waits while corosync misses a member.
    if (this.#hearing(node).length < node.seen.length) throw gone();
    const events = new EventQueue<GroupEvent>();
    node.monitor = events;
    const self = memberOf(node);
    for (const other of this.#hearing(node)) {
      const joined = other === node ? [self] : [];
      other.monitor?.push({ kind: 'members', members: this.#members(other), joined, gone: [] });
    }
    events.push({ kind: 'hosts', hosts: node.seen });
    return {
      self,
      events,
      send: async (text) => {
        if (!node.isUp || node.monitor !== events) throw gone();
        this.#lastArrival = Math.max(this.#lastArrival, this.#clock.now + this.latency);
        this.#clock.after(this.#lastArrival - this.#clock.now, () => {
          // A host that was frozen still has the old membership, and receives only its own messages.
          for (const other of this.#hearing(node)) other.monitor?.push({ kind: 'message', from: self, text });
        });
      },
      [Symbol.asyncDispose]: async () => {
        if (node.monitor !== events) return;
        node.monitor = undefined;
        for (const other of this.#hearing(node)) {
          const left = [{ ...self, how: 'ended' as const }];
          other.monitor?.push({ kind: 'members', members: this.#members(other), joined: [], gone: left });
        }
      },
    };
  }

  #formSoon(milliseconds: number): void {
    this.#clock.after(milliseconds, () => this.#form());
  }

  /** Forms new memberships. */
  #form(): void {
    const awake = this.#nodes.filter(({ isUp, isFrozen }) => isUp && !isFrozen);
    for (const side of new Set(awake.map((node) => node.side))) {
      const nodes = awake.filter((node) => node.side === side);
      const ids = nodes.map(({ id }) => id);
      const isSame = nodes.every(
        (node) => node.ring === nodes[0]?.ring && node.ring > 0 && String(node.seen) === String(ids),
      );
      if (isSame) continue;
      this.#rings += 1;
      const before = new Map(nodes.map((node) => [node, { ring: node.ring, seen: node.seen }]));
      const waitsForAll = nodes.length < this.#nodes.length && nodes.every((node) => node.waitsForAll);
      for (const node of nodes) Object.assign(node, { ring: this.#rings, seen: ids, waitsForAll });
      for (const node of nodes) {
        const { ring, seen } = before.get(node) ?? { ring: 0, seen: [] };
        const stayed = nodes.filter((each) => before.get(each)?.ring === ring).map(({ id }) => id);
        const lost = seen.filter((id) => id !== node.id && !stayed.includes(id));
        node.kept = lost.length > 0 ? stayed : ids;
        node.monitor?.push({
          kind: 'members',
          members: this.#members(node),
          joined: nodes.filter(({ id }) => !stayed.includes(id)).map(memberOf),
          gone: lost.map((id) => ({ nodeId: id, pid: id, how: 'lost' as const })),
        });
        node.monitor?.push({ kind: 'hosts', hosts: ids });
      }
    }
    this.#onChange();
  }

  #hearing(node: Node): readonly Node[] {
    return this.#nodes.filter((other) => other.isUp && other.ring === node.ring && other.side === node.side);
  }

  #members(node: Node): readonly GroupMember[] {
    return this.#hearing(node)
      .filter(({ monitor }) => monitor !== undefined)
      .map(memberOf);
  }

  #node(id: number): Node {
    const node = this.#nodes[id - 1];
    if (node === undefined) throw new Error(`there is no host ${id}`);
    return node;
  }
}

function memberOf({ id }: Node): GroupMember {
  return { nodeId: id, pid: id };
}

function gone(): PluginError {
  return new PluginError('ClusterNotRunning', 'corosync has ended');
}
