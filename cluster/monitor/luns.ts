/** The LUNs of this host's SRs: adds, watches and releases them, and answers the other hosts about them. */
import { setTimeout as sleep } from 'node:timers/promises';
import { log } from '../../src/posix/log.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import type { GuardedLuns } from '../guard/guarded-luns.ts';
import type { GuardedLun } from '../guard/requests.ts';
import type { KeyReading } from '../ha/ports.ts';
import {
  forgetFence,
  type Key,
  leaveLun,
  preempt,
  readRegistrations,
  takeFromLun,
} from '../reservations/index.ts';
import { hostOf, keyOf } from '../reservations/keys.ts';
import type { Contact } from './contact.ts';
import { LunFencing } from './lun-fencing.ts';
import { isRegistered, LunKeeper, type LunKeeperHost } from './lun-keeper.ts';
import { LunRegistration } from './lun-registration.ts';
import type { Outcome } from './messages.ts';

export interface LunsHost extends LunKeeperHost {
  readonly guarded: GuardedLuns;
  /** Closes the paths to a LUN. */
  leavePaths(scsiId: string): Promise<void>;
  /** Milliseconds after which this host is reset if it cannot reach a LUN that other hosts reach. */
  readonly storageTimeout: number;
  /** Whether this host has locks without a dlm_controld. Only a reset releases them. Rejects if that is unknown. */
  hasLeftoverLocks(): Promise<boolean>;
}

/** Milliseconds between two checks of the registrations. */
const pause = 3_000;
/** The same while other hosts may be fencing this one. */
const shortPause = 500;
/** For how long a host waits for a pending fence before it uses a LUN. */
const fenceTimeout = 60_000;

export class Luns {
  readonly #host: LunsHost;
  readonly #contact: Contact;
  readonly #keeper: LunKeeper;
  readonly #fencing: LunFencing;

  constructor(host: LunsHost, contact: Contact) {
    this.#host = host;
    this.#contact = contact;
    this.#keeper = new LunKeeper(host, contact);
    this.#fencing = new LunFencing(host, contact, this.#keeper);
    for (const [scsiId, key] of host.guarded.read())
      this.#keeper.luns.set(scsiId, new LunRegistration(key, contact));
  }

  get list(): readonly GuardedLun[] {
    return [...this.#keeper.luns].map(([scsiId, { state }]) => ({ scsiId, ...state }));
  }

  lastReading(scsiId: string): KeyReading | undefined {
    const { reading } = this.#keeper.luns.get(scsiId) ?? {};
    const cluster = this.#contact.facts?.name ?? '';
    return reading && { at: reading.at, hosts: reading.others.map((key) => hostOf(cluster, key) ?? 0) };
  }

  /** Checks the registrations while the process lives. */
  async watch(signal: AbortSignal): Promise<void> {
    const checking = new Set<string>();
    while (!signal.aborted) {
      for (const scsiId of this.#keeper.luns.keys()) {
        // A slow LUN must not delay the checks of the others.
        if (checking.has(scsiId)) continue;
        checking.add(scsiId);
        void this.#watchOne(scsiId)
          .catch(() => {})
          .finally(() => checking.delete(scsiId));
      }
      // If that is unknown now, the next check may tell.
      await this.#endWithoutLocks().catch(() => {});
      // Writes that were under way during a fence can reach the LUN late, and gfs2 could then count them as written.
      await sleep(this.#contact.quorum.mayBeFenced ? shortPause : pause, undefined, { signal }).catch(
        () => {},
      );
    }
  }

  /** Resets this host if its locks are orphaned, because the other hosts would wait for them for ever. */
  async #endWithoutLocks(): Promise<void> {
    if (this.#keeper.luns.size > 0 && (await this.#host.hasLeftoverLocks()))
      this.#host.reset('Its dlm_controld has died, and with it the locks of its SRs');
  }

  /**
   * Registers this host on a LUN before it mounts the SR, and removes the registrations of lost hosts.
   *
   * @throws PluginError
   */
  async guard(scsiId: string): Promise<void> {
    const end = performance.now() + fenceTimeout;
    const isInDoubt = (): boolean => this.#contact.peers !== undefined && this.#contact.quorum.mayBeFenced;
    while (isInDoubt() && performance.now() < end) await sleep(shortPause);
    try {
      await this.#keeper.mutex.run(scsiId, () => this.#enter(scsiId));
    } catch (error) {
      // A host without others needs no fencing. A host that joins later cannot attach this SR.
      const isAlone = this.#contact.facts?.hosts === 1;
      if (!(isAlone && error instanceof PluginError && error.name === 'ReservationsUnsupported')) throw error;
      log('warning', error.message);
    }
    await this.#keeper.protect(scsiId);
  }

  async #enter(scsiId: string): Promise<void> {
    const { peers, facts } = this.#contact.inTouch();
    if (this.#keeper.luns.has(scsiId)) {
      this.#contact.refuseCutOff();
      // This host may have been fenced there, and must not register again by this call.
      const state = await this.#keeper.check(scsiId);
      if (isRegistered(state)) return;
      const why = this.#keeper.luns.get(scsiId)?.state.why ?? state;
      throw new PluginError('LunNotGuarded', `This host may not write to the LUN ${scsiId} now (${why}).`);
    }
    const paths = this.#host.pathsTo(scsiId);
    const lun = new LunRegistration(keyOf(facts.name, facts.nodeId), this.#contact);
    try {
      const { others } = await readRegistrations(paths, lun.key);
      // Hosts join the cluster before they register. This host may not have received that yet.
      await peers.awaitMessages();
      this.#contact.refuseCutOff();
      refuseStrangers(scsiId, this.#contact.strangers(others), facts.name);
      await lun.begin(paths);
      await forgetFence(paths, lun.key, this.#contact.placeOf(facts.nodeId));
      const isLost = (host: number): boolean => !this.#contact.quorum.present.has(host);
      const left = others.map((key) => hostOf(facts.name, key) ?? 0);
      if (left.some(isLost)) {
        // A lost host may still write, because it was alone on this LUN. After this pause it has seen the new registration.
        await sleep(2 * pause);
        // It may also have returned, or this host may be cut off itself.
        await peers.awaitMessages();
        this.#contact.refuseCutOff();
      }
      // Of two hosts, the other one may still use the LUN although the LUN has forgotten it.
      const rivals = facts.members
        .map(({ nodeId }) => nodeId)
        .filter((id) => this.#contact.placeOf(id) !== undefined);
      const { joins } = this.#contact.quorum;
      for (const host of new Set([...left, ...rivals].filter(isLost))) {
        if (left.includes(host))
          log('warning', `the registration of the lost node ${host} is taken away from the LUN ${scsiId}`);
        const cancellable = this.#contact.untilRejoined(paths, host, joins);
        await takeFromLun(cancellable, this.#contact.self, this.#contact.contender(host));
      }
      // Not earlier, because a noted key that is missing on the LUN means that this host was fenced.
      this.#host.guarded.note(scsiId, lun.key);
      this.#keeper.luns.set(scsiId, lun);
      lun.state = { state: 'well' };
      this.#host.admitPaths?.(scsiId, lun.registered);
    } catch (error) {
      await this.#leave(scsiId, lun.key);
      throw error;
    }
  }

  /** Removes this host's registration from a LUN after the unmount. */
  async release(scsiId: string): Promise<void> {
    await this.#keeper.mutex.run(scsiId, async () => {
      const lun = this.#keeper.luns.get(scsiId);
      if (lun === undefined) return;
      await this.#leave(scsiId, lun.key);
      this.#host.guarded.forget(scsiId);
      this.#keeper.luns.delete(scsiId);
    });
  }

  /**
   * Removes registrations of hosts that were lost and have returned without this LUN. Otherwise a probe would show the LUN as in use.
   * A host that has just started to use the LUN registers again.
   */
  async clear(scsiId: string): Promise<void> {
    await this.#keeper.mutex.run(scsiId, async () => {
      const lun = this.#keeper.luns.get(scsiId);
      if (lun === undefined) return;
      const paths = this.#host.pathsTo(scsiId);
      const { others } = await readRegistrations(paths, lun.key);
      for (const key of others) await preempt(paths, lun.key, key);
    });
  }

  async #leave(scsiId: string, key: Key): Promise<void> {
    // This host uses a stale registration again next time. Until then, it keeps a host without quorum from writing.
    await leaveLun(this.#host.pathsTo(scsiId), key).catch((error: Error) =>
      log('warning', `this host stays registered on the LUN ${scsiId}: ${error.message}`),
    );
    await this.#host.leavePaths(scsiId);
  }

  async #watchOne(scsiId: string): Promise<void> {
    const state = await this.#keeper.mutex.run(scsiId, () => this.#keeper.check(scsiId));
    if (state === 'open') await this.#keeper.protect(scsiId);
    await this.#endAlone(scsiId);
  }

  /**
   * Resets this host if it has lost a LUN that other hosts still reach. They wait for its locks, because it cannot write its data back.
   * If no host reaches the LUN, this host waits.
   */
  async #endAlone(scsiId: string): Promise<void> {
    const lun = this.#keeper.luns.get(scsiId);
    // After an outage of the array, the hosts connect again one after the other. So the others must reach it for half of the timeout.
    const hasLasted = (since = Number.POSITIVE_INFINITY): boolean =>
      performance.now() - since >= this.#host.storageTimeout / 2;
    if (lun === undefined || !hasLasted(lun.silentSince)) return;
    try {
      await this.#contact.inTouch().peers.ask({ reach: scsiId });
    } catch (error) {
      if (error instanceof PluginError && error.name === 'LunSilent') lun.reachedSince = undefined;
      throw error;
    }
    // This host may be the one that has reached it.
    if (lun.silentSince === undefined) return;
    lun.reachedSince ??= performance.now();
    if (hasLasted(lun.reachedSince))
      this.#host.reset(`It has lost the LUN ${scsiId}, which other hosts still reach`);
  }

  /** Answers a host that wants to reserve a LUN. */
  async beRegistered(scsiId: string): Promise<Outcome> {
    const outcome = await this.reach(scsiId);
    const late = outcome.done.length > 0 ? this.#keeper.findLatePath(scsiId) : undefined;
    return late === undefined ? outcome : { done: [], failed: { [scsiId]: late } };
  }

  /** Answers a host that has lost a LUN. */
  async reach(scsiId: string): Promise<Outcome> {
    const state = await this.#keeper.mutex.run(scsiId, () => this.#keeper.check(scsiId));
    if (state === undefined) return { done: [], failed: {} };
    if (isRegistered(state)) return { done: [scsiId], failed: {} };
    return { done: [], failed: { [scsiId]: this.#keeper.luns.get(scsiId)?.state.why ?? state } };
  }

  /** @throws PluginError `NotFenced` if this host must not ask for the fence of a host. */
  requireUnfenced(host: number): void {
    this.#fencing.requireUnfenced(host);
  }

  /** Fences a host on all LUNs. */
  takeAway(host: number): Promise<Outcome> {
    return this.#fencing.fence(host, () => this.updateWrites());
  }

  /** Suspends or resumes writes after hosts have joined or left. */
  updateWrites(): void {
    for (const scsiId of this.#keeper.luns.keys()) {
      if (this.#contact.quorum.mayBeFenced) this.#keeper.writes.suspend(scsiId);
      void this.#watchOne(scsiId).catch(() => {});
    }
  }
}

function refuseStrangers(scsiId: string, strangers: readonly Key[], cluster: string): void {
  if (strangers.length === 0) return;
  throw new PluginError(
    'LunReservedByOthers',
    `Hosts of another cluster than ${cluster} are registered on the LUN ${scsiId} (${strangers.join(', ')}). Stop their use of it. If those hosts are gone, run gfs2-sr sr adopt.`,
  );
}
