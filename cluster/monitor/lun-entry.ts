/** Lets this host begin and stop to use a LUN. */
import { setTimeout as sleep } from 'node:timers/promises';
import { log } from '../../src/posix/log.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { forgetFence, type Key, leaveLun, readRegistrations, takeFromLun } from '../reservations/index.ts';
import { keyOf } from '../reservations/keys.ts';
import type { Times } from '../witness/times.ts';
import type { Contact } from './contact.ts';
import type { LunKeeper, LunKeeperHost } from './lun-keeper.ts';
import type { Referee } from './referee.ts';
import { WatchedLun } from './watched-lun.ts';

export interface LunEntryHost extends LunKeeperHost {
  readonly times: Times;
  /** Closes the paths to a LUN. */
  leavePaths(scsiId: string): Promise<void>;
}

/** Milliseconds in which an older version checks its LUNs twice. */
const olderChecks = 6_000;

export class LunEntry {
  readonly #host: LunEntryHost;
  readonly #contact: Contact;
  readonly #keeper: LunKeeper;
  readonly #referee: Referee;

  constructor(host: LunEntryHost, contact: Contact, keeper: LunKeeper, referee: Referee) {
    this.#host = host;
    this.#contact = contact;
    this.#keeper = keeper;
    this.#referee = referee;
  }

  /**
   * Registers this host on a LUN, and fences the hosts that use it outside of the cluster.
   *
   * @throws PluginError `ClusterNotQuorate` if such a host runs.
   */
  async enter(scsiId: string): Promise<void> {
    const { peers, facts } = this.#contact.inTouch();
    const paths = this.#host.pathsTo(scsiId);
    const lun = new WatchedLun(scsiId, keyOf(facts.name, facts.nodeId), true);
    try {
      const { others } = await readRegistrations(paths, lun.key);
      // Hosts join the cluster before they register. This host may not have received that yet.
      await peers.awaitMessages();
      this.#contact.refuseCutOff();
      refuseStrangers(scsiId, this.#contact.strangers(others), facts.name);
      await lun.registration.begin(paths);
      await forgetFence(paths, lun.key, this.#contact.placeOf(facts.nodeId));
      lun.provenAt = lun.safeAt = performance.now();
      this.#referee.luns.set(scsiId, lun);
      await this.#outwaitOthers(lun);
      await this.#fenceSlotless(lun);
      // Not earlier, because a noted key that is missing on the LUN means that this host was fenced.
      this.#host.guarded.note(scsiId, lun.key);
      await this.#keeper.beat(lun, 'active');
      if (lun.own !== undefined && lun.heartbeat.durable?.state !== 'active')
        throw notGuarded(lun, 'its slot cannot be written');
      this.#requireAlive(lun);
      lun.isJoining = false;
    } catch (error) {
      await this.leave(lun, false);
      throw error;
    }
  }

  /** Two hosts that join at once both write their slots before they read. So at least one sees the other. */
  async #outwaitOthers(lun: WatchedLun): Promise<void> {
    const { beat, dead, gap, watchdog } = this.#host.times;
    const began = performance.now();
    for (; ; await sleep(beat)) {
      await this.#keeper.check(lun);
      this.#requireAlive(lun);
      await this.#keeper.protect(lun);
      const [host, why] = [...(this.#referee.decideOn(lun)?.unfinished ?? [])][0] ?? [];
      const isSeen = lun.durable !== undefined || (lun.own === undefined && lun.beatAt !== undefined);
      if (host === undefined && isSeen && this.#contact.quorum.present.size > 0) return;
      const changedAt = lun.view?.peers.find((peer) => peer.host === host)?.changedAt ?? began;
      if (changedAt - began > dead / 2) throw usedElsewhere(lun.scsiId, host);
      if (performance.now() - began > (host === undefined ? dead : gap + watchdog + dead))
        throw notGuarded(
          lun,
          host === undefined ? 'its slot cannot be written' : `node ${host} is not fenced: ${why}`,
        );
    }
  }

  #requireAlive(lun: WatchedLun): void {
    this.#referee.decide();
    const { state, why = state } = lun.state;
    if (state === 'replaced') throw new PluginError('LunReplaced', why);
    if (state === 'fenced' || state === 'silent') throw notGuarded(lun, why);
  }

  /** Such hosts have an older version. They continue only with corosync's quorum, and this host has that. */
  async #fenceSlotless(lun: WatchedLun): Promise<void> {
    const contact = this.#contact;
    const isLost = (host: number): boolean => !contact.quorum.present.has(host);
    if (lun.view?.slotless.some(isLost)) {
      // A lost host may still write, because it was alone on this LUN. After this pause it has seen the new registration.
      await sleep(olderChecks);
      await this.#outwaitOthers(lun);
    }
    await contact.inTouch().peers.awaitMessages();
    contact.refuseCutOff();
    const { slotless = [], peers = [] } = lun.view ?? {};
    // Of two hosts, the other one may still use the LUN although the LUN has forgotten it.
    const rivals = this.#referee.configured.filter(
      (id) => contact.placeOf(id) !== undefined && !peers.some(({ host }) => host === id),
    );
    const { joins } = contact.quorum;
    for (const host of new Set([...slotless, ...rivals].filter(isLost))) {
      if (slotless.includes(host))
        log('warning', `the registration of the lost node ${host} is taken away from the LUN ${lun.scsiId}`);
      const paths = contact.untilRejoined(this.#host.pathsTo(lun.scsiId), host, joins);
      await takeFromLun(paths, contact.self, contact.contender(host));
    }
  }

  /**
   * Tells the other hosts that this one writes no more, and removes its registration.
   *
   * @param mayStay whether the registration may stay for the sake of a recent fence.
   */
  async leave(lun: WatchedLun, mayStay: boolean): Promise<void> {
    const { scsiId, key } = lun;
    // The SR is not mounted, so nothing on this LUN is a reason for a reset any more.
    lun.isJoining = true;
    if (lun.own !== undefined) await this.#keeper.beat(lun, 'left');
    const stays = mayStay && this.#referee.decideOn(lun)?.holdsFence === true;
    this.#referee.luns.delete(scsiId);
    // This host uses a stale registration again next time.
    if (!stays) {
      await this.#keeper.mutex
        .run(scsiId, () => leaveLun(this.#host.pathsTo(scsiId), key))
        .catch((error: Error) =>
          log('warning', `this host stays registered on the LUN ${scsiId}: ${error.message}`),
        );
    }
    await this.#host.leavePaths(scsiId);
    this.#host.guarded.forget(scsiId);
  }
}

export function notGuarded({ scsiId }: WatchedLun, why: string): PluginError {
  return new PluginError('LunNotGuarded', `This host may not write to the LUN ${scsiId} now (${why}).`);
}

function usedElsewhere(scsiId: string, host: number | undefined): PluginError {
  return new PluginError(
    'ClusterNotQuorate',
    `Node ${host} uses the LUN ${scsiId}, and this host does not reach it by the network. Repair the network between the hosts.`,
  );
}

function refuseStrangers(scsiId: string, strangers: readonly Key[], cluster: string): void {
  if (strangers.length === 0) return;
  throw new PluginError(
    'LunReservedByOthers',
    `Hosts of another cluster than ${cluster} are registered on the LUN ${scsiId} (${strangers.join(', ')}). Stop their use of it. If those hosts are gone, run gfs2-sr sr adopt.`,
  );
}
