/** Reads this host's LUNs, and carries out the decision there: heartbeats, registrations, reservations and fences. */
import { log } from '../../src/posix/log.ts';
import { messageOf } from '../../src/text/error-message.ts';
import type { GuardedLuns } from '../guard/guarded-luns.ts';
import type { GuardedLun } from '../guard/requests.ts';
import { type LunPath, preempt, readRegistrations, reserve } from '../reservations/index.ts';
import { keyBeside } from '../reservations/keys.ts';
import type { Slot } from '../witness/slot.ts';
import type { Contact } from './contact.ts';
import { KeyedMutex } from './keyed-mutex.ts';
import { isMappedAgain, withFirst } from './lun-reader.ts';
import type { Referee } from './referee.ts';
import type { BeatOutcome, WatchedLun } from './watched-lun.ts';

export interface LunKeeperHost {
  readonly guarded: GuardedLuns;
  /** The current paths of this host to a LUN. */
  pathsTo(scsiId: string): readonly LunPath[];
  /** Lets multipathd use only the paths with these names, without waiting for that. Fake hosts may lack it. */
  admitPaths?(scsiId: string, registered: ReadonlySet<string>): void;
  /** Whether the connections of this host's dlm outlive the longest gap. */
  outlivesGap(): boolean;
  /** Resets the host at once. */
  reset(why: string): void;
}

/** The most steps that follow each other without a pause. A fence has three. */
const mostSteps = 4;

export class LunKeeper {
  /** Callers hold a LUN's lock while they change its registrations. */
  readonly mutex = new KeyedMutex();
  /** Heartbeats have locks of their own, because a registration can wait for a dead path. */
  readonly #beats = new KeyedMutex();
  readonly #host: LunKeeperHost;
  readonly #contact: Contact;
  readonly #referee: Referee;

  constructor(host: LunKeeperHost, contact: Contact, referee: Referee) {
    this.#host = host;
    this.#contact = contact;
    this.#referee = referee;
  }

  /** Reads a LUN, and writes a heartbeat. Reads again after a new verdict, because the next step of a fence depends on that. */
  async beat(lun: WatchedLun, state?: Slot['state']): Promise<void> {
    await this.#beats.run(lun.scsiId, async () => {
      for (let step = 0; step < mostSteps && !lun.isReplaced; step += 1) {
        if (this.#referee.luns.get(lun.scsiId) !== lun || lun.own?.state === 'left') return;
        const began = performance.now();
        lun.noteOutcome(
          began,
          await this.#readAndWrite(lun, began, state).catch(() => ({ hasWorked: false })),
        );
        if (lun.heartbeat.durable === lun.durable || lun.silence !== undefined) break;
      }
      if (lun.isReplaced) await this.#keepFromOtherLun(lun);
      if (this.#referee.decideOn(lun)?.mayResume && !lun.isJoining)
        this.#referee.writes.set(lun.scsiId, false);
    });
  }

  async #readAndWrite(
    lun: WatchedLun,
    began: number,
    state: Slot['state'] | undefined,
  ): Promise<BeatOutcome> {
    const { scsiId, key, heartbeat } = lun;
    const [paths, { durable }] = [this.#host.pathsTo(scsiId), heartbeat];
    const answers = await lun.reader
      .read(paths, key, lun.unprovenSince !== undefined, (sentence) => this.#noteReplacement(lun, sentence))
      .catch((error: unknown) => {
        lun.silence = { since: lun.silence?.since ?? began, why: messageOf(error) };
        throw error;
      });
    const view = lun.noteReading(answers, durable);
    let step = this.#referee.decideOn(lun);
    if (step?.registration === 'keep' && !lun.isRegistering) {
      const wasUnproven = lun.unprovenSince !== undefined;
      if (lun.wasMissing)
        log('warning', `the LUN ${scsiId} had forgotten this host, which is registered again`);
      lun.noteProof(view);
      this.#host.admitPaths?.(scsiId, lun.registration.registered);
      if (wasUnproven) step = this.#referee.decideOn(lun);
    }
    if (step === undefined || step.end !== undefined || lun.isReplaced) return { hasWorked: false };
    // A host that may be fenced must not begin a life, because marks name the last one.
    if (lun.own === undefined && lun.wasMissing) return { hasWorked: true };
    const content = {
      ...step.news,
      state: state ?? (lun.isJoining ? 'joining' : 'active'),
      outlivesGap: this.#host.outlivesGap(),
    };
    const isWritten = await heartbeat.write(paths, answers, view, this.#referee.configured, content);
    return { hasWorked: isWritten || lun.own === undefined, hasKey: step.registration === 'keep' };
  }

  #noteReplacement(lun: WatchedLun, sentence: string): void {
    log('error', `this host suspends its writes: ${sentence}`);
    this.#referee.decide();
    // A slow path can answer after the release of its LUN.
    if (this.#referee.luns.get(lun.scsiId) !== lun || lun.isJoining) return;
    try {
      this.#host.guarded.noteReplacement(lun.scsiId, sentence);
    } catch (error) {
      log('error', `do not restart the monitor, because it has not noted that: ${messageOf(error)}`);
    }
  }

  /**
   * Never resumes the writes, because gfs2 may have cached blocks of the other LUN, or counts blocks as written that went there. The reset
   * waits for the right mapping, so that VMs on other SRs run until it helps.
   */
  async #keepFromOtherLun(lun: WatchedLun): Promise<void> {
    lun.silence ??= { since: performance.now(), why: 'A path leads to another LUN' };
    if (!lun.isJoining && (await isMappedAgain(this.#host.pathsTo(lun.scsiId))))
      this.#host.reset(`Its filesystem may have used another LUN in place of ${lun.scsiId}`);
  }

  /** Removes the registrations of fenced hosts, and registers this host's paths. */
  async repair(lun: WatchedLun): Promise<void> {
    await this.mutex.run(lun.scsiId, async () => {
      for (const step of [this.#preempt, this.#register]) {
        if (lun.silence === undefined && (await step.call(this, lun).catch(() => true))) await this.beat(lun);
      }
    });
  }

  /** Reads a LUN now, and acts. */
  async check(lun: WatchedLun): Promise<GuardedLun['state']> {
    await this.beat(lun);
    await this.repair(lun);
    return lun.state.state;
  }

  /** Answers whether it has sent a change. */
  async #preempt(lun: WatchedLun): Promise<boolean> {
    const findVictims = (): readonly number[] => this.#referee.decideOn(lun)?.preempt ?? [];
    if (findVictims().length === 0) return false;
    // The host may have restarted and joined, and this one may not have received that yet.
    await this.#contact.inTouch().peers.awaitMessages();
    const { joins } = this.#contact.quorum;
    for (const host of findVictims()) {
      const paths = this.#contact.untilRejoined(this.#host.pathsTo(lun.scsiId), host, joins);
      await preempt(withFirst(paths, lun.reader.fastest), lun.key, keyBeside(lun.key, host));
      log('warning', `the registration of the lost node ${host} is taken away from the LUN ${lun.scsiId}`);
    }
    return true;
  }

  /** Answers whether it has sent a change. */
  async #register(lun: WatchedLun): Promise<boolean> {
    const { view, registration } = lun;
    const paths = this.#host.pathsTo(lun.scsiId);
    const mayRegister = (): boolean => {
      const step = this.#referee.decideOn(lun);
      return (
        step?.registration === 'register' || (step?.registration === 'keep' && step.suspend === undefined)
      );
    };
    // A new registration tells another cluster that this host is alive, before that cluster takes the SR over.
    if (view === undefined || ((await registration.isWhole(paths, view.found)) && !view.hasStrangers))
      return false;
    if (!mayRegister()) return false;
    try {
      await registration.complete(paths, view.found, () => {
        if (lun.isRegistering ? this.#referee.decideOn(lun)?.end !== undefined : !mayRegister())
          throw new Error('this host may be fenced');
        lun.isRegistering = true;
      });
    } catch {
      // The next check registers the paths that have failed.
    }
    if (!lun.isRegistering) return false;
    lun.isRegistering = false;
    lun.unprovenSince = performance.now();
    return true;
  }

  /**
   * Reserves a LUN, so that only registered hosts can write. All hosts that use the LUN must be registered before, because a write of
   * an unregistered host would fail.
   */
  async protect(lun: WatchedLun): Promise<void> {
    const { scsiId, key, view } = lun;
    if (view === undefined || view.found.reservation !== undefined) return;
    const paths = withFirst(this.#host.pathsTo(scsiId), lun.reader.fastest);
    const { joins } = this.#contact.quorum;
    const refuseLostUsers = (): void => {
      if (!this.#referee.decideOn(lun)?.mayReserve)
        throw new Error('A host that uses it is not in the cluster');
    };
    try {
      refuseLostUsers();
      const users = await this.#contact.inTouch().peers.registerUsers(scsiId);
      // The LUN may have forgotten the hosts that answered first.
      const { own, others } = await readRegistrations(paths, key);
      const keys = own > 0 ? [key, ...others] : others;
      const late = users.find((host) => !keys.includes(keyBeside(key, host)));
      if (late !== undefined) throw new Error(`It has forgotten node ${late} again`);
      // Hosts that were lost during the request have not answered. They may be the side that continues.
      refuseLostUsers();
      // They may also have returned, and use the LUN without a registration.
      if (this.#contact.quorum.joins !== joins) throw new Error('A host has joined the cluster meanwhile');
    } catch (error) {
      const why = messageOf(error);
      if (why !== lun.whyOpen) log('warning', `every host can write to the LUN ${scsiId} for now: ${why}`);
      lun.whyOpen = why;
      this.#referee.decide();
      return;
    }
    await reserve(paths, key);
    await this.beat(lun);
  }

  findLatePath({ scsiId, registration }: WatchedLun): string | undefined {
    return registration.findLatePath(this.#host.pathsTo(scsiId));
  }
}

export function isRegistered(state: GuardedLun['state'] | undefined): boolean {
  return state === 'well' || state === 'open' || state === 'held';
}
