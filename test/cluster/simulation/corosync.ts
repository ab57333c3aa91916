/**
 * A fake corosync for several hosts, with the times and rules of corosync 3.1.7 (totemsrp.c): membership, and messages that all members
 * receive in the same order.
 */
import { EventQueue } from '../../../cluster/group/event-queue.ts';
import type { Group, GroupEvent, GroupMember } from '../../../cluster/group/index.ts';
import { PluginError } from '../../../src/smapi/errors.ts';
import type { Clock } from './clock.ts';
import { Votequorum } from './votequorum.ts';

/** Milliseconds: `token` of corosync.conf, and what corosync adds for each host beyond two. */
export const token = 10_000;
const tokenCoefficient = 650;
/** knet gives up a link after half of the token's timeout, and then needs two answers to its pings. */
const [linkTimeout, linkStart] = [token / 2, 4_000];
const tick = 250;

/** One run of corosync on a host. */
export interface Node {
  readonly id: number;
  /** False after its end. */
  isUp: boolean;
  isFrozen: boolean;
  frozenAt: number;
  /** Its freezes of more than 80 % of the token's timeout. Each ends at a time of day. */
  readonly stalls: { readonly length: number; readonly end: number }[];
  /** The members that this node knows. The members of one ring share this object. */
  ring: readonly Node[];
  consensus: number | undefined;
  /** Since when it has not seen the token. */
  silentSince: number | undefined;
  /** When it stops waiting for silent hosts. Set while it gathers a new ring. */
  gatherEnd: number | undefined;
  /** The hosts that have answered since it last began to gather, and the members that it has given up. */
  readonly answered: Set<number>;
  readonly failed: Set<Node>;
  /** Until when it delivers its own messages without the others, because it had the token when it froze. */
  echoEnd: number;
  monitor: EventQueue<GroupEvent> | undefined;
}

/** A new ring, from the view of one member. A member that was in another ring meanwhile is both lost and joined. */
export interface Change {
  readonly node: Node;
  readonly lost: readonly Node[];
  readonly joined: readonly Node[];
}

interface Message {
  readonly from: Node;
  readonly at: number;
  readonly deliver: (to: Node) => void;
}

export class Corosync {
  /** Milliseconds until a message arrives. */
  latency = 2;
  readonly votes: Votequorum;
  readonly #clock: Clock;
  readonly #token: number;
  readonly #nodes = new Map<number, Node>();
  /** Hosts with the same number can communicate. */
  readonly #sides = new Map<number, { readonly side: number; readonly since: number }>();
  #messages: Message[] = [];
  #isTicking = false;
  readonly #onChange: (changes: readonly Change[]) => void;

  constructor(clock: Clock, count: number, onChange: (changes: readonly Change[]) => void) {
    this.#clock = clock;
    this.#token = token + tokenCoefficient * Math.max(count - 2, 0);
    this.#onChange = onChange;
    this.votes = new Votequorum(count);
  }

  /** Undefined if corosync does not run on that host. */
  nodeOf(id: number): Node | undefined {
    return this.#nodes.get(id);
  }

  /** The members that a host knows; none if its corosync does not run. */
  seenBy(id: number): readonly number[] {
    return this.nodeOf(id)?.ring.map((node) => node.id) ?? [];
  }

  /** The hosts that answer the pings of a host. */
  heardBy(id: number): readonly number[] {
    return this.#awake.filter((node) => this.sideOf(node.id) === this.sideOf(id)).map((node) => node.id);
  }

  sideOf(id: number): number {
    return this.#sides.get(id)?.side ?? 0;
  }

  /** Whether the token passes through a node's ring. */
  isRunning(node: Node): boolean {
    const side = this.sideOf(node.id);
    return node.ring.every(
      (each) =>
        each.isUp &&
        !each.isFrozen &&
        each.ring === node.ring &&
        each.gatherEnd === undefined &&
        this.sideOf(each.id) === side,
    );
  }

  start(id: number): void {
    const unset = { consensus: undefined, silentSince: undefined, gatherEnd: undefined, monitor: undefined };
    const lists = { answered: new Set<number>(), failed: new Set<Node>() };
    const node: Node = {
      id,
      isUp: true,
      isFrozen: false,
      frozenAt: 0,
      stalls: [],
      ring: [],
      echoEnd: 0,
      ...lists,
      ...unset,
    };
    this.#nodes.set(id, node);
    this.#form([node]);
    this.#wake();
  }

  /** @param isClean whether it tells the others, which then do not wait for it. */
  end(id: number, { isClean = false } = {}): void {
    const node = this.nodeOf(id);
    if (node === undefined) return;
    const others = isClean && this.isRunning(node) ? node.ring.filter((each) => each !== node) : [];
    node.monitor?.end(gone());
    Object.assign(node, { isUp: false, monitor: undefined });
    this.#nodes.delete(id);
    if (others.length > 0) this.#form(others);
    this.#wake();
  }

  freeze(id: number, isFrozen: boolean, { hasToken = false } = {}): void {
    const node = this.nodeOf(id);
    if (node === undefined) return;
    const { now, step } = this.#clock;
    if (!node.isFrozen) node.frozenAt = now;
    const length = now - node.frozenAt;
    if (!isFrozen && length > 0.8 * this.#token) node.stalls.push({ length, end: now + step });
    node.isFrozen = isFrozen;
    if (hasToken) node.echoEnd = this.#clock.now + tick / 2;
    this.#wake();
  }

  /** Moves a host to another side of a split network. */
  move(id: number, side: number): void {
    const { now } = this.#clock;
    const before = this.#sides.get(id);
    const apply = (): void => {
      if (this.#sides.get(id) !== before) return;
      this.#sides.set(id, { side, since: now });
      this.#wake();
    };
    if (side === 0 && now - (before?.since ?? now) > linkTimeout) this.#clock.after(linkStart, apply);
    else apply();
  }

  /** `runtime.force_gather`: acts as the next timeout. */
  forceGather(node: Node): void {
    node.gatherEnd = node.gatherEnd === undefined ? this.#gatherEnd(node) : this.#clock.now;
    this.#wake();
  }

  join(id: number): Group {
    const node = this.nodeOf(id);
    // A join is a message, so it waits while corosync misses a member.
    if (node === undefined || !this.isRunning(node)) throw gone();
    const events = new EventQueue<GroupEvent>();
    node.monitor = events;
    const self = memberOf(node);
    for (const other of node.ring) {
      const joined = other === node ? [self] : [];
      other.monitor?.push({ kind: 'members', members: monitorsOf(node.ring), joined, gone: [] });
    }
    events.push({ kind: 'hosts', hosts: this.seenBy(id) });
    return {
      self,
      events,
      send: async (text) => {
        if (!node.isUp || node.monitor !== events) throw gone();
        this.#send(node, (to) => to.monitor?.push({ kind: 'message', from: self, text }));
      },
      [Symbol.asyncDispose]: async () => this.leave(node, events),
    };
  }

  /** Ends the connection of a monitor. */
  leave(node: Node, events = node.monitor): void {
    if (events === undefined || node.monitor !== events) return;
    node.monitor = undefined;
    const left = [{ ...memberOf(node), how: 'ended' as const }];
    for (const other of node.ring.filter(({ ring }) => ring === node.ring))
      other.monitor?.push({ kind: 'members', members: monitorsOf(node.ring), joined: [], gone: left });
  }

  get #awake(): readonly Node[] {
    return [...this.#nodes.values()].filter(({ isFrozen }) => !isFrozen).sort((a, b) => a.id - b.id);
  }

  #send(from: Node, deliver: (to: Node) => void): void {
    // Later messages cannot overtake earlier ones.
    const at = Math.max(this.#messages.at(-1)?.at ?? 0, this.#clock.now + this.latency);
    this.#messages.push({ from, at, deliver });
    this.#clock.after(at - this.#clock.now, () => this.#deliver());
  }

  #deliver(): void {
    const { now } = this.#clock;
    this.#messages = this.#messages.filter(({ from, at, deliver }) => {
      if (!from.isUp) return false;
      if (at > now) return true;
      const receivers = this.isRunning(from) ? from.ring : now < from.echoEnd ? [from] : [];
      for (const to of receivers) deliver(to);
      return receivers.length === 0;
    });
  }

  #wake(): void {
    if (this.#isTicking) return;
    this.#isTicking = true;
    this.#clock.after(tick, () => {
      this.#isTicking = false;
      const awake = this.#awake;
      // A member that was given up stays outside until the new ring exists.
      const isFailed = (node: Node): boolean =>
        awake.some((other) => other.failed.has(node) && this.sideOf(other.id) === this.sideOf(node.id));
      const sides = Map.groupBy(awake, (node) => `${this.sideOf(node.id)} ${isFailed(node)}`);
      const areSettled = [...sides.values()].map((nodes) => this.#step(nodes));
      this.#deliver();
      if (areSettled.includes(false)) this.#wake();
    });
  }

  /** Advances the hosts that hear each other. Answers whether their ring runs. */
  #step(nodes: readonly Node[]): boolean {
    const { now } = this.#clock;
    const isOneRing = nodes.every(({ ring }) => ring === nodes[0]?.ring);
    const isSettled = isOneRing && nodes.every((node) => this.isRunning(node));
    for (const node of nodes) node.silentSince = isSettled ? undefined : (node.silentSince ?? now - tick);
    if (isSettled) return true;
    const hasTimedOut = ({ gatherEnd, silentSince = now }: Node): boolean =>
      gatherEnd !== undefined || now - silentSince >= this.#token;
    if (isOneRing && !nodes.some(hasTimedOut)) return false;
    for (const node of nodes) node.gatherEnd ??= this.#gatherEnd(node);
    for (const { answered } of nodes) for (const { id } of nodes) answered.add(id);
    const missing = nodes
      .flatMap(({ ring }) => ring)
      .filter((each) => !nodes.some(({ id, failed }) => id === each.id || failed.has(each)));
    const due = nodes.filter(({ gatherEnd = now }) => gatherEnd <= now);
    // One host that gives up on the silent ones tells all others. A host that has answered gets one more wait (corosync-rules.test.ts).
    const failed = missing.filter(({ id }) => due.some(({ answered }) => !answered.has(id)));
    if (failed.length === missing.length) this.#form(nodes);
    else if (due.length > 0) for (const node of nodes) this.#gatherAgain(node, failed);
    return false;
  }

  #gatherAgain(node: Node, failed: readonly Node[]): void {
    node.gatherEnd = this.#gatherEnd(node);
    node.answered.clear();
    for (const each of failed) node.failed.add(each);
  }

  #gatherEnd({ consensus }: Node): number {
    return this.#clock.now + (consensus ?? 1.2 * this.#token);
  }

  #form(nodes: readonly Node[]): void {
    const changes = nodes.map((node): Change => {
      const stayed = nodes.filter((each) => each.ring === node.ring);
      return {
        node,
        lost: node.ring.filter((each) => !stayed.includes(each)),
        joined: nodes.filter((each) => !stayed.includes(each)),
      };
    });
    for (const node of nodes) {
      Object.assign(node, { ring: nodes, silentSince: undefined, gatherEnd: undefined });
      node.answered.clear();
      node.failed.clear();
    }
    this.votes.count(nodes);
    for (const { node, lost, joined } of changes) {
      if (lost.length + joined.length > 0) {
        node.monitor?.push({
          kind: 'members',
          members: monitorsOf(nodes),
          joined: monitorsOf(joined),
          gone: lost.map((each) => ({ ...memberOf(each), how: 'lost' as const })),
        });
      }
      node.monitor?.push({ kind: 'hosts', hosts: nodes.map(({ id }) => id) });
    }
    this.#onChange(changes);
  }
}

function monitorsOf(nodes: readonly Node[]): readonly GroupMember[] {
  return nodes.filter(({ monitor }) => monitor !== undefined).map(memberOf);
}

function memberOf({ id }: Node): GroupMember {
  return { nodeId: id, pid: id };
}

function gone(): PluginError {
  return new PluginError('ClusterNotRunning', 'corosync has ended');
}
