/** Answers dlm's request for a fence. A host with a slot is fenced by the monitor's decision, and one without by the rules of older versions. */
import { setTimeout as sleep } from 'node:timers/promises';
import { PluginError } from '../../src/smapi/errors.ts';
import { messageOf } from '../../src/text/error-message.ts';
import { fenceOnLun } from '../reservations/index.ts';
import { isMark, stageOf } from '../witness/slot.ts';
import type { Contact } from './contact.ts';
import { isRegistered, type LunKeeper, type LunKeeperHost } from './lun-keeper.ts';
import type { Outcome } from './messages.ts';
import type { Referee } from './referee.ts';
import type { WatchedLun } from './watched-lun.ts';

/** Milliseconds for which a request waits. The hosts must answer within 30 s, and dlm asks again. */
const timeout = 12_000;
const pause = 200;

export class LunFencing {
  readonly #host: LunKeeperHost;
  readonly #contact: Contact;
  readonly #keeper: LunKeeper;
  readonly #referee: Referee;

  constructor(host: LunKeeperHost, contact: Contact, keeper: LunKeeper, referee: Referee) {
    this.#host = host;
    this.#contact = contact;
    this.#keeper = keeper;
    this.#referee = referee;
  }

  /** In the order of their SCSI ids. A LUN without a mounted SR has nothing to replay, and its attach fences by itself. */
  get #luns(): readonly WatchedLun[] {
    return [...this.#referee.luns.values()]
      .filter((lun) => !lun.isJoining)
      .sort((a, b) => (a.scsiId < b.scsiId ? -1 : 1));
  }

  /**
   * Waits until this host may ask all hosts for a fence. The other host resets itself when it receives the request. So the request of a
   * host that loses would cost both.
   *
   * @throws PluginError `NotFenced`.
   */
  async awaitRight(host: number): Promise<void> {
    using _ = this.#referee.request(host);
    for (const end = performance.now() + timeout; ; await sleep(pause)) {
      const why = this.#luns.map((lun, index) => this.#whyNotAsk(lun, host, index === 0)).find(Boolean);
      if (why === undefined) return;
      if (performance.now() > end)
        throw new PluginError('NotFenced', `Node ${host} may still write (${why}).`);
    }
  }

  #whyNotAsk(lun: WatchedLun, host: number, isFirst: boolean): string | undefined {
    const { quorum } = this.#contact;
    const isPresent = quorum.present.has(host);
    const slot = lun.view?.peers.find((peer) => peer.host === host)?.slot;
    if (slot !== undefined && lun.own !== undefined) {
      // An absent host receives no request.
      const isDecided = slot.state === 'left' || isMark(stageOf(lun.own, host, slot.life));
      return isDecided || (!isPresent && !quorum.mayBeFenced)
        ? undefined
        : (this.#whyUnfinished(lun, host) ?? (isPresent ? 'it is in the cluster' : undefined));
    }
    const mayBeFenced = isPresent
      ? quorum.wasInDoubtSince(lun.provenAt)
      : quorum.mayBeFenced && isFirst && lun.silence !== undefined;
    return mayBeFenced
      ? `this host was cut off, and has not read its registration on the LUN ${lun.scsiId} since`
      : undefined;
  }

  /** Answers on which LUNs a host cannot write any more. If two hosts without slots fence each other, their first LUN decides. */
  async fence(host: number): Promise<Outcome> {
    const done: string[] = [];
    const failed: Record<string, string> = {};
    const { quorum, facts } = this.#contact;
    if (host === facts?.nodeId) {
      if (this.#luns.length > 0) this.#host.reset('The other hosts of the cluster have fenced it');
      return { done, failed };
    }
    using _ = this.#referee.request(host);
    const [{ joins }, end] = [quorum, performance.now() + timeout];
    for (const lun of this.#luns) {
      try {
        requireRegistered(lun, await this.#keeper.check(lun));
        if (lun.view?.peers.some((peer) => peer.host === host)) await this.#awaitFence(lun, host, end);
        else await this.#fenceSlotless(lun, host, joins);
        done.push(lun.scsiId);
      } catch (error) {
        failed[lun.scsiId] = messageOf(error);
        // A host that has lost this race must not win the next one. Otherwise both hosts would be fenced.
        if (quorum.isCutOff) return { done, failed };
      }
    }
    if (Object.keys(failed).length === 0 || !this.#luns.some(({ own }) => own !== undefined))
      quorum.fenced(host);
    return { done, failed };
  }

  async #awaitFence(lun: WatchedLun, host: number, end: number): Promise<void> {
    for (; ; await sleep(pause)) {
      requireRegistered(lun, lun.state.state);
      const why =
        this.#whyUnfinished(lun, host) ?? (this.#mayWrite(lun, host) ? 'it is not lost yet' : undefined);
      if (why === undefined) return;
      if (performance.now() > end) throw new PluginError('NotFenced', why);
    }
  }

  #whyUnfinished(lun: WatchedLun, host: number): string | undefined {
    return this.#referee.decideOn(lun)?.unfinished.get(host);
  }

  #mayWrite(lun: WatchedLun, host: number): boolean {
    return this.#referee.decideOn(lun)?.writers.includes(host) !== false;
  }

  /** @param joins the count of joins when the fence was requested. */
  async #fenceSlotless(lun: WatchedLun, host: number, joins: number): Promise<void> {
    const contact = this.#contact;
    // A fence reserves a LUN itself only in a cluster of two hosts. A third host may not be registered.
    const isPair = contact.self.place !== undefined;
    if (!isPair) await this.#keeper.protect(lun);
    try {
      await this.#keeper.mutex.run(lun.scsiId, async () => {
        await this.#keeper.beat(lun);
        requireRegistered(lun, lun.state.state);
        const isOpen = lun.view?.found.reservation === undefined;
        const hindrance = isPair
          ? this.#keeper.findLatePath(lun)
          : (lun.whyOpen ?? 'not all hosts are registered on it yet');
        if (isOpen && hindrance) throw new PluginError('LunNotGuarded', hindrance);
        const paths = contact.untilRejoined(this.#host.pathsTo(lun.scsiId), host, joins);
        await fenceOnLun(paths, contact.self, contact.contender(host));
      });
    } finally {
      // The other host may have been faster, and the next LUN depends on the winner of this one.
      await this.#keeper.beat(lun);
    }
  }
}

function requireRegistered(lun: WatchedLun, state: WatchedLun['state']['state']): void {
  if (!isRegistered(state)) throw new PluginError('LunNotGuarded', lun.state.why ?? state);
}
