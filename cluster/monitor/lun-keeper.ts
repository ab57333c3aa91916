/** Keeps this host registered on its LUNs: reads the registrations, and carries out the decision of lun-decision.ts. */
import { log } from '../../src/posix/log.ts';
import type { GuardedLun } from '../guard/requests.ts';
import {
  type LunPath,
  type Registrations,
  readRegistrations,
  reserve,
  returnToLun,
  unregister,
} from '../reservations/index.ts';
import type { Contact } from './contact.ts';
import { KeyedMutex } from './keyed-mutex.ts';
import { type LunFacts, type LunStep, mustSuspend, nextStep } from './lun-decision.ts';
import { isMappedAgain } from './lun-reader.ts';
import type { LunRegistration } from './lun-registration.ts';
import { WriteSuspension, type WriteSuspensionHost } from './write-suspension.ts';

export interface LunKeeperHost extends WriteSuspensionHost {
  /** The current paths of this host to a LUN. */
  pathsTo(scsiId: string): readonly LunPath[];
  /** Lets multipathd use only the paths with these names, without waiting for that. Fake hosts may lack it. */
  admitPaths?(scsiId: string, registered: ReadonlySet<string>): void;
  /** Resets the host at once. */
  reset(why: string): void;
}

export class LunKeeper {
  /** By SCSI id. */
  readonly luns = new Map<string, LunRegistration>();
  /** Callers hold a LUN's lock during `check`, and while they change its registrations. */
  readonly mutex = new KeyedMutex();
  readonly writes: WriteSuspension;
  readonly #host: LunKeeperHost;
  readonly #contact: Contact;

  constructor(host: LunKeeperHost, contact: Contact) {
    this.#host = host;
    this.#contact = contact;
    this.writes = new WriteSuspension(host, contact.quorum);
  }

  /**
   * Reserves a LUN, so that only registered hosts can write. All hosts that use the LUN must be registered before, because a write of
   * an unregistered host would fail.
   */
  async protect(scsiId: string): Promise<void> {
    const lun = this.luns.get(scsiId);
    if (lun === undefined) return;
    const paths = this.#host.pathsTo(scsiId);
    if ((await readRegistrations(paths, lun.key)).reservation !== undefined) return;
    const { joins } = this.#contact.quorum;
    try {
      const users = await this.#contact.inTouch().peers.registerUsers(scsiId);
      // The LUN may have forgotten the hosts that answered first.
      const { others } = await readRegistrations(paths, lun.key);
      const late = users.find((host) => ![lun.key, ...others].includes(this.#contact.contender(host).key));
      if (late !== undefined) throw new Error(`It has forgotten node ${late} again`);
      // Hosts that were lost during the request have not answered. They may be the majority that fences this host.
      this.#contact.refuseCutOff();
      // They may also have returned, and use the LUN without a registration.
      if (this.#contact.quorum.joins !== joins) throw new Error('A host has joined the cluster meanwhile');
    } catch (error) {
      lun.state = { state: 'open', why: (error as Error).message };
      log('warning', `every host can write to the LUN ${scsiId} for now: ${(error as Error).message}`);
      return;
    }
    await reserve(paths, lun.key);
    lun.state = { state: 'well' };
  }

  findLatePath(scsiId: string): string | undefined {
    return this.luns.get(scsiId)?.findLatePath(this.#host.pathsTo(scsiId));
  }

  /** Reads the registrations on a LUN and acts on them. Answers undefined if the LUN is not guarded. */
  async check(scsiId: string): Promise<GuardedLun['state'] | undefined> {
    const lun = this.luns.get(scsiId);
    if (lun === undefined) return undefined;
    const before = performance.now();
    try {
      if (lun.reader.replacement === undefined) await this.#reconcile(scsiId, lun, before);
    } catch (error) {
      lun.state = { state: 'silent', why: (error as Error).message };
      lun.silentSince ??= before;
    }
    if (lun.reader.replacement !== undefined) {
      lun.state = { state: 'replaced', why: lun.reader.replacement };
      lun.silentSince ??= before;
      await this.#keepFromOtherLun(scsiId);
    }
    return lun.state.state;
  }

  /**
   * Never resumes the writes, because gfs2 may have cached blocks of the other LUN, or counts blocks as written that went there. The reset
   * waits for the right mapping, so that VMs on other SRs run until it helps.
   */
  async #keepFromOtherLun(scsiId: string): Promise<void> {
    this.writes.suspend(scsiId);
    if (await isMappedAgain(this.#host.pathsTo(scsiId)))
      this.#host.reset(`Its filesystem may have used another LUN in place of ${scsiId}`);
  }

  async #reconcile(scsiId: string, lun: LunRegistration, before: number): Promise<void> {
    const paths = this.#host.pathsTo(scsiId);
    const found = await lun.reader.read(paths, lun.key, () => {
      log('error', `this host suspends its writes: ${lun.reader.replacement}`);
      this.writes.suspend(scsiId);
    });
    lun.silentSince = undefined;
    lun.reachedSince = undefined;
    lun.isReserved = found.reservation !== undefined;
    lun.wasMissing ||= found.own === 0;
    if (lun.wasMissing) this.writes.suspend(scsiId);
    else lun.reading = { at: before, others: found.others };
    switch (await this.#decide(scsiId, lun, found)) {
      case 'reset':
        lun.state = { state: 'fenced', why: 'Others have taken this host from the LUN' };
        this.#host.reset(`Its registration on the LUN ${scsiId} was taken away`);
        return;
      case 'withdraw':
        lun.state = {
          state: 'unknown',
          why: 'This host was cut off from the others while it registered again',
        };
        await unregister(paths, lun.key);
        return;
      case 'wait':
        lun.state = {
          state: 'unknown',
          why: 'The target has forgotten all registrations, and this host does not hear a majority of the others. Repair the network between them',
        };
        return;
      case 'register':
        await this.#keep(scsiId, lun, found, before);
        log('warning', `the LUN ${scsiId} had forgotten this host, which is registered again`);
        return;
      case 'keep':
        await this.#keep(scsiId, lun, found, before);
        return;
      case 'return':
        await this.#keep(scsiId, lun, await readRegistrations(paths, lun.key), before);
    }
  }

  /** Decides, and collects the facts that the decision needs. `return` means that the host has registered again by its note. */
  async #decide(
    scsiId: string,
    lun: LunRegistration,
    found: Registrations,
  ): Promise<Exclude<LunStep, 'ask-peers' | 'ask-note'> | 'return'> {
    const place = this.#contact.placeOf(this.#contact.facts?.nodeId);
    const facts = (hearsPeers: boolean | undefined): LunFacts => ({
      found,
      wasMissing: lun.wasMissing,
      hasStrangers: this.#contact.strangers(found.others).length > 0,
      seenAt: lun.seenAt,
      quorum: this.#contact.quorum,
      hearsPeers,
      hasNotes: place !== undefined,
      hasWonEarlierLuns: [...this.luns].every(([id, earlier]) => id >= scsiId || this.#hasWon(earlier)),
    });
    let step = nextStep(facts(undefined));
    if (step === 'ask-peers') step = nextStep(facts(await this.#contact.hasAllMessages()));
    if (step === 'ask-peers') throw new Error('The peers were asked already.');
    if (step !== 'ask-note') return step;
    if (place === undefined) return 'wait';
    const { mayBeFenced } = this.#contact.quorum;
    const registered = await returnToLun(this.#host.pathsTo(scsiId), { key: lun.key, place }, mayBeFenced);
    if (registered === undefined) return 'reset';
    lun.restore(registered);
    lun.wasMissing = false;
    log('warning', `the LUN ${scsiId} had forgotten both hosts, and this one continues there`);
    return 'return';
  }

  /** A registration alone proves nothing, because the peer can still win a LUN on which both hosts are registered. */
  #hasWon({ state, reading }: LunRegistration): boolean {
    const keys = (this.#contact.facts?.members ?? []).map(
      ({ nodeId }) => this.#contact.contender(nodeId).key,
    );
    return (
      isRegistered(state.state) && reading !== undefined && !reading.others.some((key) => keys.includes(key))
    );
  }

  /** Keeps this host registered on all paths, and suspends or resumes its writes. */
  async #keep(scsiId: string, lun: LunRegistration, found: Registrations, before: number): Promise<void> {
    const paths = this.#host.pathsTo(scsiId);
    await lun.complete(paths, found);
    lun.wasMissing = false;
    lun.seenAt = before;
    this.#host.admitPaths?.(scsiId, lun.registered);
    await lun.removeFenced(paths, found.others);
    if (mustSuspend(found, this.#contact.quorum)) {
      this.writes.suspend(scsiId);
      lun.state = {
        state: 'held',
        why: 'This host is cut off from the other hosts, and they may be fencing it',
      };
      return;
    }
    if (lun.reader.replacement === undefined) this.writes.resumeIfSafe(scsiId, found.others.length, before);
    if (found.reservation !== undefined) lun.state = { state: 'well' };
    // An earlier state says why the LUN could not be reserved.
    else if (lun.state.state !== 'open') lun.state = { state: 'open', why: 'Its reservation has ended' };
  }
}

export function isRegistered(state: GuardedLun['state'] | undefined): boolean {
  return state === 'well' || state === 'open' || state === 'held';
}
