/** A simulated pool. It reports states that must never occur. */
import type { Key } from '../../../cluster/reservations/index.ts';
import { keyOf } from '../../../cluster/reservations/keys.ts';
import type { Random } from '../../support/random.ts';
import type { Clock } from './clock.ts';
import { Corosync } from './corosync.ts';
import { SimulatedHost } from './host.ts';
import { makeLun, type SimulatedLun } from './storage.ts';

export const clusterName = 'pool';
const recentLines = 6;
/** Milliseconds. */
const replayTime = 50;
const refencePause = 1_000;
const agentStart = 3_000;
const openTime = 4_000;
const slowReading = 30_000;

export class Pool {
  readonly clock: Clock;
  readonly random: Random;
  readonly hosts: readonly SimulatedHost[];
  readonly luns: readonly SimulatedLun[];
  readonly corosync: Corosync;
  /** Whether high availability is on. */
  readonly hasHa: boolean;
  /** Whether its hosts begin with the released monitor. */
  readonly isUpgrading: boolean;
  /** Whether a fault has kept a host from all paths to a LUN, or a LUN has forgotten a host. */
  hasStorageFault = false;
  /** How many faults have begun. */
  events = 0;
  /** The failures of this pool. */
  readonly faults: string[] = [];
  readonly story: string[] = [];
  /** Whether an array has forgotten its registrations. */
  hasForgotten = false;
  /** Hosts that have all lost each other, by {@link SimulatedHost.life}: dlm waits for a decision which of them keeps its locks. */
  undecided: ReadonlySet<string> = new Set();
  /** When an array forgot its registrations, or the hosts had quorum again after that. */
  #forgotAt = Number.NEGATIVE_INFINITY;
  #hasQuorum = true;
  readonly #fenced = new Set<string>();
  readonly #fencing = new Set<string>();

  constructor(clock: Clock, random: Random) {
    this.clock = clock;
    this.random = random;
    const hosts = 2 + random.below(4);
    this.isUpgrading = random.below(8) === 0;
    this.luns = Array.from({ length: 1 + random.below(3) }, (_, index) =>
      makeLun(`lun${index + 1}`, random, this.isUpgrading),
    );
    if (this.isUpgrading) this.tell('all hosts begin with the released monitor');
    this.hasHa = random.below(2) === 0 && !this.isUpgrading;
    this.corosync = new Corosync(clock, hosts, () => this.#fenceTheLost());
    this.hosts = Array.from({ length: hosts }, (_, index) => new SimulatedHost(this, index + 1));
  }

  get isPair(): boolean {
    return this.hosts.length === 2;
  }

  /**
   * Notes that an array has forgotten its registrations. Hosts without quorum or with a new monitor may then be reset.
   *
   * @param answeredAt when the array last answered.
   */
  forget(answeredAt = this.clock.now): void {
    const isSlow = this.luns.some(({ weather }) => weather.slowness > 0);
    const since = answeredAt - (isSlow ? slowReading : 0);
    this.hasForgotten = true;
    this.hasStorageFault = true;
    this.#forgotAt = this.clock.now;
    for (const host of this.hosts)
      host.mayLose ||=
        !this.isQuorate(this.corosync.seenBy(host.id)) ||
        host.lacksQuorumUntil >= since ||
        host.hasNewMonitor;
  }

  isFenced(life: string): boolean {
    return this.#fenced.has(life);
  }

  /** Replays the journals of all fenced hosts on a LUN, if another host has its SR. */
  replay(lun: SimulatedLun): void {
    if (!this.hosts.some((host) => host.isAlive && host.uses(lun) && !this.isFenced(host.life))) return;
    for (const life of this.#fenced) lun.replayed.add(life);
  }

  /** Whether hosts without registration can write, because the others have not registered again yet (docs/fencing.md). */
  isOpen({ id, lun, weather }: SimulatedLun): boolean {
    if (!this.hasForgotten) return false;
    const hasSilentPath = this.hosts.some(
      (host) => host.isAlive && host.paths.get(id)?.some((path) => !path.isUsed),
    );
    const isDelayed = !this.#hasQuorum || weather.slowness > 0 || (hasSilentPath && !lun.isReserved);
    return isDelayed || this.clock.now - this.#forgotAt < openTime;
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

  /** Whether these hosts have quorum. */
  isQuorate(seen: readonly number[]): boolean {
    return this.isPair ? seen.length > 0 : seen.length * 2 > this.hosts.length;
  }

  /** Hosts that are off or fenced, from the view of a host with these members. */
  goneFor(seen: readonly number[]): readonly number[] {
    return this.hosts
      .filter(({ id, life, hasJoined }) => !seen.includes(id) && (!hasJoined || this.#fenced.has(life)))
      .map(({ id }) => id);
  }

  /** Running hosts that wait for a decision about their locks. */
  get stalled(): readonly SimulatedHost[] {
    const stalled = this.hosts.filter(({ isAlive, life }) => isAlive && this.undecided.has(life));
    return stalled.length > 1 ? stalled : [];
  }

  /** Whether a LUN has forgotten a host, and another host has registered there first (docs/fencing.md). */
  #isOvertaken({ id }: SimulatedHost): boolean {
    const lists = this.luns.map(({ lun }) => [...lun.keys.values()]);
    return this.hasForgotten && lists.some((keys) => keys.length > 0 && !keys.includes(this.keyOf(id)));
  }

  /** Acts as dlm after a change of membership: the first host with quorum fences the lost hosts. */
  #fenceTheLost(): void {
    const alive = this.hosts.filter(({ isAlive, isFrozen, hasJoined }) => isAlive && !isFrozen && hasJoined);
    const views = alive.map((host) => ({ host, seen: this.corosync.seenBy(host.id) }));
    const quorate = views.filter(({ seen }) => this.isQuorate(seen));
    if (this.hasForgotten && !this.#hasQuorum && quorate.length > 0) this.#forgotAt = this.clock.now;
    this.#hasQuorum = quorate.length > 0;
    for (const host of alive) {
      const lacksQuorum = !this.isQuorate(this.corosync.keptBy(host.id));
      if (lacksQuorum) host.lacksQuorumUntil = Number.POSITIVE_INFINITY;
      else host.lacksQuorumUntil = Math.min(host.lacksQuorumUntil, this.clock.now);
      host.mayLose ||= lacksQuorum && this.hasForgotten;
    }
    for (const { host, seen } of views) {
      host.isOvertaken ||=
        this.isPair && seen.length === 1 && !this.isFenced(host.life) && this.#isOvertaken(host);
      host.mayLose ||= host.isOvertaken;
    }
    if (quorate.length === 0 && alive.length > 1) {
      const isSplit = views.some(({ seen }) => alive.some(({ id }) => !seen.includes(id)));
      if (isSplit) this.undecided = new Set(alive.map(({ life }) => life));
      for (const host of alive) host.mayLose = true;
    }
    // A lost host that returns without a restart has stale locks. The dlm of the other hosts stops it.
    for (const lost of alive) {
      const isWanted =
        this.#fenced.has(lost.life) || [...this.#fencing].some((task) => task.endsWith(` ${lost.life}`));
      const judge = quorate.find(
        ({ host, seen }) => host !== lost && seen.includes(lost.id) && !this.#fenced.has(host.life),
      );
      if (!isWanted || judge === undefined || !lost.mayLose) continue;
      this.tell(`dlm stops host${lost.id}, which has returned with stale locks`);
      lost.end();
    }
    for (const { host, seen } of quorate) {
      if (host.id !== Math.min(...seen)) continue;
      for (const lost of this.hosts) {
        if (lost.hasJoined && !seen.includes(lost.id)) void this.#fence(host, lost);
      }
    }
  }

  async #fence(by: SimulatedHost, lost: SimulatedHost): Promise<void> {
    const { life } = lost;
    const [fencer, task] = [by.life, `${by.life} ${life}`];
    if (this.#fencing.has(task) || this.#fenced.has(life)) return;
    this.#fencing.add(task);
    await this.clock.sleep(this.random.below(agentStart));
    while (by.isAlive && by.life === fencer && lost.life === life && !this.#fenced.has(life)) {
      try {
        await by.run((monitor) => monitor.fence(lost.id));
        if (!by.isAlive || by.life !== fencer) break;
        this.#fenced.add(life);
        this.tell(`host${by.id} has fenced host${lost.id} and replays its journals`);
        await this.clock.sleep(replayTime);
        for (const lun of this.luns) this.replay(lun);
      } catch (error) {
        this.tell(`host${by.id} cannot fence host${lost.id}: ${(error as Error).message}`);
        await this.clock.sleep(refencePause);
      }
    }
    this.#fencing.delete(task);
  }
}
