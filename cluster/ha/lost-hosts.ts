/** Marks lost hosts as down after their leases have ended. xapi then starts their VMs elsewhere. */
import { log } from '../../src/posix/log.ts';
import { watchdogTimeout } from './lease.ts';
import type { HaCluster, HaHost } from './ports.ts';
import type { Replica } from './replica.ts';
import { type HaState, type HostEntry, isLive } from './state.ts';

/** Milliseconds from the end of a lease until the host's monitor has reset it, and until its watchdog has. */
const byMonitor = 5_000;
export const byWatchdog = watchdogTimeout * 1000 + 10_000;

/** The times are monotonic. */
interface Loss {
  readonly revision: number;
  /** Since when this host is in a quorum without the lost host. */
  readonly since: number;
  /** Since when the lost host's key is missing, too. It cannot renew its lease after that. */
  keylessSince: number | undefined;
  isAllStorageFenced: boolean;
}

export class LostHosts {
  readonly #host: HaHost;
  readonly #cluster: HaCluster;
  readonly #replica: Replica;
  readonly #losses = new Map<number, Loss>();

  constructor(host: HaHost, cluster: HaCluster, replica: Replica) {
    this.#host = host;
    this.#cluster = cluster;
    this.#replica = replica;
  }

  /** Forgets the losses of hosts that are online, because they can renew their leases. */
  noteMembership(): void {
    for (const host of this.#cluster.quorum.present) this.#losses.delete(host);
  }

  async check(): Promise<void> {
    const due = this.#findDead().map(({ nodeId }) => nodeId);
    if (due.length === 0) return;
    // This host may have been frozen, or another host may know that the lost host was disarmed.
    await this.#replica.exchange();
    for (const entry of this.#findDead().filter(({ nodeId }) => due.includes(nodeId))) {
      this.#replica.markDown(entry);
      log('warning', `node ${entry.nodeId} is dead, and high availability may start its VMs elsewhere`);
    }
  }

  #findDead(): readonly HostEntry[] {
    const { state, others } = this.#replica;
    if (state?.isOn !== true) return [];
    const { quorum } = this.#cluster;
    return others.filter((entry) => {
      if (!isLive(entry) || quorum.present.has(entry.nodeId) || quorum.mayBeFenced) return false;
      const { keylessSince, isAllStorageFenced } = this.#follow(state, entry);
      // If the monitor of that host hangs as well, its VMs cannot write anywhere until the watchdog acts.
      const margin = isAllStorageFenced && quorum.hasFenced(entry.nodeId) ? byMonitor : byWatchdog;
      if (keylessSince === undefined) return false;
      // A host with a slot renews its lease only where the others see it. So its lease runs out during its fence.
      const silence = this.#cluster.lastReading(state.lun)?.silences.get(entry.nodeId) ?? 0;
      // Without a lease, it resets itself only after the longest gap.
      if (entry.phase !== 'armed') return silence >= this.#cluster.gap + byWatchdog;
      return Math.max(silence, performance.now() - keylessSince) >= state.timeout + margin;
    });
  }

  #follow({ lun }: HaState, { nodeId, revision }: HostEntry): Loss {
    const known = this.#losses.get(nodeId);
    const isSame = known?.revision === revision && !this.#cluster.quorum.wasInDoubtSince(known.since);
    const loss = isSame ? known : this.#begin(revision);
    this.#losses.set(nodeId, loss);
    const reading = this.#cluster.lastReading(lun);
    const isKeyless = reading !== undefined && reading.at >= loss.since && !reading.hosts.includes(nodeId);
    loss.keylessSince = isKeyless ? (loss.keylessSince ?? performance.now()) : undefined;
    return loss;
  }

  #begin(revision: number): Loss {
    const loss: Loss = {
      revision,
      since: performance.now(),
      keylessSince: undefined,
      isAllStorageFenced: false,
    };
    // Only the coordinator shortens the wait. So a lost coordinator always gets the time of its watchdog.
    if (this.#replica.own?.role !== 'coordinator') return loss;
    this.#host.isAllStorageFenced().then(
      (isFenced) => {
        loss.isAllStorageFenced = isFenced;
      },
      ({ message }: Error) => log('info', `xapi has not listed the shared SRs: ${message}`),
    );
    return loss;
  }
}
