/** Removes the registrations of a lost host from this host's LUNs. */
import { PluginError } from '../../src/smapi/errors.ts';
import { fenceOnLun } from '../reservations/index.ts';
import type { Contact } from './contact.ts';
import { isRegistered, type LunKeeper, type LunKeeperHost } from './lun-keeper.ts';
import type { Outcome } from './messages.ts';

export class LunFencing {
  readonly #host: LunKeeperHost;
  readonly #contact: Contact;
  readonly #keeper: LunKeeper;

  constructor(host: LunKeeperHost, contact: Contact, keeper: LunKeeper) {
    this.#host = host;
    this.#contact = contact;
    this.#keeper = keeper;
  }

  get #hasThirdHost(): boolean {
    return this.#contact.self.place === undefined;
  }

  /**
   * Keeps a host that may be fenced itself from asking for a fence. The other host resets itself when it receives the request, so both
   * would be lost. A request of a host that is cut off can arrive too, if the network returns at that moment.
   *
   * @throws PluginError `NotFenced`.
   */
  requireUnfenced(host: number): void {
    const { quorum } = this.#contact;
    const [first] = [...this.#keeper.luns.keys()].sort();
    for (const [scsiId, { seenAt, silentSince }] of this.#keeper.luns) {
      const mayBeFenced = quorum.present.has(host)
        ? quorum.wasInDoubtSince(seenAt)
        : quorum.mayBeFenced && scsiId === first && silentSince !== undefined;
      if (!mayBeFenced) continue;
      throw new PluginError(
        'NotFenced',
        `Node ${host} may still write (this host was cut off, and has not read its registration on the LUN ${scsiId} since).`,
      );
    }
  }

  /**
   * Fences a host on all LUNs, in the order of their SCSI ids. If two hosts fence each other, the first LUN that they share
   * decides.
   */
  async fence(host: number, onFenced: () => void): Promise<Outcome> {
    const done: string[] = [];
    const failed: Record<string, string> = {};
    if (host === this.#contact.facts?.nodeId) {
      if (this.#keeper.luns.size > 0) this.#host.reset('The other hosts of the cluster have fenced it');
      return { done, failed };
    }
    const { joins } = this.#contact.quorum;
    for (const scsiId of [...this.#keeper.luns.keys()].sort()) {
      try {
        await this.#registerOthers(scsiId);
        await this.#keeper.mutex.run(scsiId, () => this.#takeFrom(scsiId, host, joins));
        done.push(scsiId);
      } catch (error) {
        failed[scsiId] = (error as Error).message;
        // A host that has lost this race must not win the next one. Otherwise both hosts would be fenced.
        if (this.#contact.quorum.isCutOff) return { done, failed };
      }
    }
    this.#contact.quorum.fenced(host);
    onFenced();
    return { done, failed };
  }

  /**
   * Registers all hosts on a LUN that has forgotten its registrations. A fence reserves the LUN afterwards, and writes of an unregistered
   * host would then fail.
   *
   * @throws PluginError `LunNotGuarded` if a host cannot register yet.
   */
  async #registerOthers(scsiId: string): Promise<void> {
    if (!this.#hasThirdHost) return;
    if ((await this.#keeper.mutex.run(scsiId, () => this.#keeper.check(scsiId))) !== 'open') return;
    await this.#keeper.protect(scsiId);
    const { state, why = state } = this.#keeper.luns.get(scsiId)?.state ?? { state: 'well' };
    if (state === 'open') throw new PluginError('LunNotGuarded', why);
  }

  /** A fence reserves a LUN itself only in a cluster of two hosts. A third host may have lost its registration since it was asked. */
  #whyNotReserve(scsiId: string): string | undefined {
    if (this.#hasThirdHost) return 'not all hosts are registered on it yet';
    return this.#keeper.findLatePath(scsiId);
  }

  /** @param joins the count of joins when the fence was requested. */
  async #takeFrom(scsiId: string, host: number, joins: number): Promise<void> {
    const state = await this.#keeper.check(scsiId);
    const lun = this.#keeper.luns.get(scsiId);
    if (state === undefined || lun === undefined) return;
    const hindrance = isRegistered(state)
      ? !lun.isReserved && this.#whyNotReserve(scsiId)
      : (lun.state.why ?? state);
    if (hindrance) throw new PluginError('LunNotGuarded', hindrance);
    const paths = this.#contact.untilRejoined(this.#host.pathsTo(scsiId), host, joins);
    try {
      await fenceOnLun(paths, this.#contact.self, this.#contact.contender(host));
      lun.seenAt = performance.now();
    } finally {
      // The other host may have been faster, and the next LUN depends on the winner of this one.
      await this.#keeper.check(scsiId);
    }
  }
}
