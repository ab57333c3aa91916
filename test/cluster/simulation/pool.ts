/** A simulated pool. It reports states that must never occur. */
import type { Key } from '../../../cluster/reservations/index.ts';
import { keyOf } from '../../../cluster/reservations/keys.ts';
import type { Random } from '../../support/random.ts';
import type { Clock } from './clock.ts';
import { Corosync, type Node } from './corosync.ts';
import { Dlm } from './dlm.ts';
import { Excuses } from './excuses.ts';
import { SimulatedHost } from './host.ts';
import { makeLun, type SimulatedLun } from './storage.ts';

export const clusterName = 'pool';
const recentLines = 6;

export interface Shape {
  readonly hosts: number;
  readonly luns: number;
  /** xapi's timeout T in milliseconds; undefined without high availability. */
  readonly haTimeout: number | undefined;
  /** Whether its hosts begin with the released monitor. */
  readonly isUpgrading: boolean;
  /** Whether its LUNs have none of the habits of arrays. */
  readonly isPolite: boolean;
  /** Whether all its LUNs forget their registrations at a restart. */
  readonly lacksAptpl?: boolean;
  /** Whether xapi has no other shared SRs. */
  readonly isAllStorageFenced?: boolean;
}

export function chooseShape(random: Random): Shape {
  const isUpgrading = random.below(8) === 0;
  const haTimeout = random.below(2) === 0 && !isUpgrading ? random.pick([15_000, 60_000]) : undefined;
  return {
    hosts: 2 + random.below(4),
    luns: 1 + random.below(3),
    haTimeout,
    isUpgrading,
    isPolite: isUpgrading,
  };
}

export class Pool {
  readonly clock: Clock;
  readonly random: Random;
  readonly shape: Shape;
  readonly hosts: readonly SimulatedHost[];
  readonly luns: readonly SimulatedLun[];
  readonly corosync: Corosync;
  readonly excuses = new Excuses(this);
  /** How many faults have begun. */
  events = 0;
  /** The hosts that were reset, in that order. */
  readonly resets: SimulatedHost[] = [];
  /** The failures of this pool. */
  readonly faults: string[] = [];
  readonly story: string[] = [];
  /** Receives the decisions that monitors record. */
  onDecision: ((host: number, sentence: string) => void) | undefined;
  #rings = 0;
  readonly #dlms = new WeakMap<Node, Dlm>();

  constructor(clock: Clock, random: Random, shape: Shape) {
    this.clock = clock;
    this.random = random;
    this.shape = shape;
    this.luns = Array.from({ length: shape.luns }, (_, index) =>
      makeLun(`lun${index + 1}`, random, shape.isPolite),
    );
    if (shape.lacksAptpl) for (const { lun } of this.luns) lun.hasAptpl = false;
    this.corosync = new Corosync(clock, shape.hosts, (changes) => {
      const ring = changes.map(({ node }) => node.id);
      if (changes.some(({ lost, joined }) => lost.length + joined.length > 0))
        this.tell(`corosync forms the ring ${ring} (${++this.#rings})`);
      for (const change of changes) {
        const [host, stayed] = [this.hosts[change.node.id - 1], ring.length - change.joined.length];
        if (host && change.lost.length > 0 && stayed * 2 <= shape.hosts) host.minorityAt = clock.now;
        this.dlmOf(change.node)?.noteChange(change);
      }
    });
    this.hosts = Array.from({ length: shape.hosts }, (_, index) => new SimulatedHost(this, index + 1));
    const forgetful = this.luns.filter(({ lun }) => !lun.hasAptpl).map(({ id }) => id);
    this.tell(`${JSON.stringify(shape)}; without APTPL: ${forgetful.join(', ') || 'none'}`);
  }

  get isPair(): boolean {
    return this.hosts.length === 2;
  }

  get hasHa(): boolean {
    return this.shape.haTimeout !== undefined;
  }

  /** The first problem of a host that has power. */
  get lack(): string | undefined {
    const host = this.hosts.find(({ staysOff, lack }) => !staysOff && lack !== undefined);
    return host && `host${host.id} ${host.lack}`;
  }

  /** Advances the time until all hosts are healthy, and reports a failure after some milliseconds. */
  async settle(timeout: number): Promise<void> {
    const end = this.clock.now + timeout;
    while (this.faults.length === 0 && this.lack !== undefined) {
      if (this.clock.now >= end) this.fault(`after ${timeout / 1000} s ${this.lack}`);
      await this.clock.run(1_000);
    }
  }

  dlmOf(node: Node | undefined): Dlm | undefined {
    return node && this.#dlms.get(node);
  }

  startCluster(host: SimulatedHost): void {
    this.corosync.start(host.id);
    const node = this.corosync.nodeOf(host.id) as Node;
    this.#dlms.set(node, new Dlm(this, host, node));
  }

  /** Replays the journals of all hosts outside of a host's ring, on the LUNs that it has mounted. */
  replayBy(host: SimulatedHost): void {
    const ring = this.corosync.nodeOf(host.id)?.ring ?? [];
    for (const { id, journals, replayed } of this.luns.filter((lun) => host.uses(lun))) {
      for (const [life, node] of journals) {
        if (ring.includes(node) || replayed.has(life) || replayed.has(host.life)) continue;
        this.tell(`host${host.id} replays the journal of host${life} on ${id}`);
        replayed.add(life);
      }
    }
  }

  /** Adds a line to the story, unless it repeats a recent one. The story ends with the first failure. */
  tell(text: string): void {
    if (this.faults.length > 0 || this.story.slice(-recentLines).some((line) => line.endsWith(text))) return;
    this.story.push(`${(this.clock.now / 1000).toFixed(3).padStart(9)}  ${text}`);
  }

  fault(text: string): void {
    this.tell(`FAULT: ${text}`);
    this.faults.push(text);
  }

  keyOf(id: number): Key {
    return keyOf(clusterName, id);
  }
}
