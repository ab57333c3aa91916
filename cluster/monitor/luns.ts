/** The LUNs of this host's SRs: adds, watches and releases them, and answers the other hosts about them. */
import { setTimeout as sleep } from 'node:timers/promises';
import { log } from '../../src/posix/log.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { rest } from '../../src/wait.ts';
import type { GuardedLun } from '../guard/requests.ts';
import type { KeyReading } from '../ha/ports.ts';
import { preempt, readRegistrations } from '../reservations/index.ts';
import type { Contact } from './contact.ts';
import { KeyedMutex } from './keyed-mutex.ts';
import { LunEntry, type LunEntryHost, notGuarded } from './lun-entry.ts';
import { LunFencing } from './lun-fencing.ts';
import { isRegistered, LunKeeper } from './lun-keeper.ts';
import type { Outcome } from './messages.ts';
import { Referee, type RefereeHost } from './referee.ts';
import { SingleFlight } from './single-flight.ts';
import { WatchedLun } from './watched-lun.ts';

export interface LunsHost extends LunEntryHost, RefereeHost {
  /** Milliseconds after which this host is reset if it cannot reach a LUN that other hosts reach. */
  readonly storageTimeout: number;
  /** Whether this host has locks without a dlm_controld. Only a reset releases them. Rejects if that is unknown. */
  hasLeftoverLocks(): Promise<boolean>;
}

/** For how many milliseconds a host waits for a pending fence before it uses a LUN. */
const fenceTimeout = 60_000;

export class Luns {
  readonly referee: Referee;
  readonly fencing: LunFencing;
  readonly #host: LunsHost;
  readonly #contact: Contact;
  readonly #keeper: LunKeeper;
  readonly #entry: LunEntry;
  /** Keeps the attach and the detach of a LUN apart. */
  readonly #uses = new KeyedMutex();
  readonly #flights = new SingleFlight();
  /** LUNs whose SR is being destroyed. */
  readonly #cleared = new WeakSet<WatchedLun>();

  constructor(host: LunsHost, contact: Contact) {
    this.#host = host;
    this.#contact = contact;
    this.referee = new Referee(host, contact);
    this.#keeper = new LunKeeper(host, contact, this.referee);
    this.fencing = new LunFencing(host, contact, this.#keeper, this.referee);
    this.#entry = new LunEntry(host, contact, this.#keeper, this.referee);
    for (const [scsiId, key] of host.guarded.read()) {
      const lun = new WatchedLun(scsiId, key, false);
      lun.reader.replacement = host.guarded.readReplacement(scsiId);
      // The other hosts rely on a reset after the longest gap, also if the monitor restarts.
      // So a new monitor continues the count, and gets only enough time for a heartbeat.
      const unsafeSince = host.guarded.readUnsafe(scsiId);
      lun.isNotedUnsafe = unsafeSince !== undefined;
      lun.safeAt = Math.max(unsafeSince ?? lun.safeAt, lun.safeAt - host.times.gap + host.times.late);
      this.referee.luns.set(scsiId, lun);
    }
  }

  get #guarded(): readonly WatchedLun[] {
    return [...this.referee.luns.values()].filter(({ isJoining }) => !isJoining);
  }

  get list(): readonly GuardedLun[] {
    return this.#guarded.map(({ scsiId, state, view, isPersistent }) => ({
      ...{ scsiId, ...state },
      ...(view === undefined || isPersistent ? {} : { forgets: true as const }),
    }));
  }

  lastReading(scsiId: string): KeyReading | undefined {
    const { beatAt, view, wasMissing } = this.referee.luns.get(scsiId) ?? {};
    if (beatAt === undefined || view === undefined) return undefined;
    const { departures } = this.#contact.ring;
    const silences = view.peers
      .filter(({ slot }) => slot.state !== 'left')
      .map(
        ({ host, changedAt }) => [host, view.began - Math.max(changedAt, departures.get(host) ?? 0)] as const,
      );
    // Without its own key, a host does not know which other hosts are registered.
    const hosts = wasMissing ? this.referee.configured : view.registered;
    return { at: beatAt, hosts, silences: new Map(silences) };
  }

  /** Writes heartbeats while the process lives. */
  async watch(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      this.look();
      this.#flights.start('locks', () => this.#endWithoutLocks());
      // corosync spins its token after each message. So the hosts send their probes together, by the time of day.
      const { beat } = this.#host.times;
      await rest(1.5 * beat - ((Date.now() + beat / 2) % beat), signal);
    }
  }

  /** Decides now, and checks each LUN. A slow LUN or a silent corosync must not delay the rest. */
  look(): void {
    this.#contact.probe(this.#guarded.map(({ scsiId }) => scsiId));
    this.referee.decide();
    for (const lun of this.referee.luns.values()) {
      this.#flights.start(`beat ${lun.scsiId}`, async () => {
        await this.#keeper.beat(lun);
        this.#flights.start(`repair ${lun.scsiId}`, async () => {
          await this.#keeper.repair(lun);
          if (!lun.isJoining) this.#flights.start(`ask ${lun.scsiId}`, () => this.#askPeers(lun));
        });
      });
    }
  }

  async #askPeers(lun: WatchedLun): Promise<void> {
    if (isRegistered(lun.state.state)) await this.#keeper.protect(lun);
    else await this.#endAlone(lun);
  }

  /** Resets this host if its locks are orphaned, because the other hosts would wait for them for ever. */
  async #endWithoutLocks(): Promise<void> {
    if (this.#guarded.length > 0 && (await this.#host.hasLeftoverLocks()))
      this.#host.reset('Its dlm_controld has died, and with it the locks of its SRs');
  }

  /**
   * Registers this host on a LUN before it mounts the SR, and fences the lost hosts there.
   *
   * @throws PluginError
   */
  async guard(scsiId: string): Promise<void> {
    const end = performance.now() + fenceTimeout;
    const isInDoubt = (): boolean => this.#contact.peers !== undefined && this.#contact.quorum.mayBeFenced;
    while (isInDoubt() && performance.now() < end) await sleep(500);
    try {
      await this.#uses.run(scsiId, async () => {
        const lun = this.referee.luns.get(scsiId);
        await (lun === undefined ? this.#entry.enter(scsiId) : this.#confirm(lun));
      });
    } catch (error) {
      // A host without others needs no fencing. A host that joins later cannot attach this SR.
      const isAlone = this.#contact.facts?.members.length === 1;
      if (!(isAlone && error instanceof PluginError && error.name === 'ReservationsUnsupported')) throw error;
      log('warning', error.message);
    }
  }

  async #confirm(lun: WatchedLun): Promise<void> {
    this.#contact.inTouch();
    this.#contact.refuseCutOff();
    const state = await this.#keeper.check(lun);
    if (!isRegistered(state)) throw notGuarded(lun, lun.state.why ?? state);
    await this.#keeper.protect(lun);
  }

  /** Removes this host's registration from a LUN after the unmount. */
  async release(scsiId: string): Promise<void> {
    await this.#uses.run(scsiId, async () => {
      const lun = this.referee.luns.get(scsiId);
      if (lun !== undefined) await this.#entry.leave(lun, !this.#cleared.has(lun));
    });
  }

  /**
   * Removes registrations of hosts that were lost and have returned without this LUN. Otherwise a probe would show the LUN as in use.
   * A host that has just started to use the LUN registers again.
   */
  async clear(scsiId: string): Promise<void> {
    await this.#keeper.mutex.run(scsiId, async () => {
      const lun = this.referee.luns.get(scsiId);
      if (lun === undefined) return;
      this.#cleared.add(lun);
      const paths = this.#host.pathsTo(scsiId);
      const { others } = await readRegistrations(paths, lun.key);
      for (const key of others) await preempt(paths, lun.key, key);
    });
  }

  /**
   * Resets this host if it has lost a LUN that other hosts still reach. They wait for its locks, because it cannot write its data back.
   * If no host reaches the LUN, this host waits.
   */
  async #endAlone(lun: WatchedLun): Promise<void> {
    // After an outage of the array, the hosts connect again one after the other. So the others must reach it for half of the timeout.
    const hasLasted = (since = Number.POSITIVE_INFINITY): boolean =>
      performance.now() - since >= this.#host.storageTimeout / 2;
    if (!hasLasted(lun.silence?.since)) return;
    try {
      await this.#contact.inTouch().peers.ask({ reach: lun.scsiId });
    } catch (error) {
      if (error instanceof PluginError && error.name === 'LunSilent') lun.reachedSince = undefined;
      throw error;
    }
    // This host may be the one that has reached it.
    if (lun.silence === undefined || lun.isJoining) return;
    lun.reachedSince ??= performance.now();
    if (hasLasted(lun.reachedSince))
      this.#host.reset(`It has lost the LUN ${lun.scsiId}, which other hosts still reach`);
  }

  /** Answers a host that wants to reserve a LUN. */
  async beRegistered(scsiId: string): Promise<Outcome> {
    const outcome = await this.reach(scsiId);
    const lun = this.referee.luns.get(scsiId);
    const late = outcome.done.length > 0 && lun !== undefined ? this.#keeper.findLatePath(lun) : undefined;
    return late === undefined ? outcome : { done: [], failed: { [scsiId]: late } };
  }

  /** Answers a host that has lost a LUN. */
  async reach(scsiId: string): Promise<Outcome> {
    const lun = this.referee.luns.get(scsiId);
    if (lun === undefined) return { done: [], failed: {} };
    const state = await this.#keeper.check(lun);
    if (isRegistered(state)) return { done: [scsiId], failed: {} };
    return { done: [], failed: { [scsiId]: lun.state.why ?? state } };
  }
}
