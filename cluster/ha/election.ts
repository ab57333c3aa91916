/** Gives the coordinator's role to at most one host. */
import { setTimeout as sleep } from 'node:timers/promises';
import { log } from '../../src/posix/log.ts';
import { byWatchdog } from './lost-hosts.ts';
import type { HaCluster, HaHost } from './ports.ts';
import type { Replica } from './replica.ts';

/** Milliseconds for a proposal, and between two of its tries. */
const timeout = 20_000;
const pause = 100;
/** For how long a host leaves the role to other hosts after its xapi has failed. */
const abstention = 90_000;

export class Election {
  readonly #host: HaHost;
  readonly #cluster: HaCluster;
  readonly #replica: Replica;
  #proposal: Promise<boolean> | undefined;
  #resignedAt = Number.NEGATIVE_INFINITY;

  constructor(host: HaHost, cluster: HaCluster, replica: Replica) {
    this.#host = host;
    this.#cluster = cluster;
    this.#replica = replica;
  }

  get isCoordinator(): boolean {
    return this.#replica.own?.role === 'coordinator';
  }

  /** Makes this host the coordinator if no other live host has that role. Answers whether this host has it. */
  async propose(): Promise<boolean> {
    // After another answer, xapi would make this host a member that follows itself.
    if (this.isCoordinator) return true;
    if (performance.now() - this.#resignedAt < abstention) return false;
    this.#proposal ??= this.#stand().finally(() => {
      this.#proposal = undefined;
    });
    return await this.#proposal;
  }

  /** Whether this host has the role, but other hosts could manage the pool and this one cannot. Rejects if that is unknown. */
  async isUnreachable(): Promise<boolean> {
    return this.isCoordinator && (await this.#cluster.isManagedWithoutSelf());
  }

  /** Releases the role. This host's xapi must have stopped. */
  resign(): void {
    this.#resignedAt = performance.now();
    this.#replica.change({ role: 'member' });
  }

  async #stand(): Promise<boolean> {
    const replica = this.#replica;
    const end = performance.now() + timeout;
    try {
      for (; performance.now() < end && this.#mayStand(); await sleep(pause)) {
        // xapi waits only 30 s for the redo log, and then continues with an older database.
        if (this.#host.findHeartbeatSr()?.hasLocks !== true || this.#mayRunElsewhere()) continue;
        replica.change({ role: 'candidate' });
        await replica.exchangeBefore(end);
        if (!this.#mayStand() || replica.others.some(({ role }) => role !== 'member')) continue;
        replica.change({ role: 'coordinator' });
        log('info', "this host is the pool's coordinator");
        await replica.exchange();
        break;
      }
    } catch (error) {
      log('info', `the other hosts have not confirmed this host's role: ${(error as Error).message}`);
    }
    if (!this.isCoordinator) replica.change({ role: 'member' });
    return this.isCoordinator;
  }

  /** A host that ran alone while this one was off may have the role, and this host has not heard of that. */
  #mayRunElsewhere(): boolean {
    const { lun = '', timeout = 0 } = this.#replica.state ?? {};
    const silences = [...(this.#cluster.lastReading(lun)?.silences ?? [])];
    return silences.some(
      ([host, silence]) => !this.#cluster.quorum.present.has(host) && silence < timeout + byWatchdog,
    );
  }

  /** Of two candidates, the host with the higher number withdraws. */
  #mayStand(): boolean {
    const { own, others } = this.#replica;
    if (own?.phase !== 'armed') return false;
    return others.every(
      ({ role, nodeId }) => role === 'member' || (role === 'candidate' && nodeId > own.nodeId),
    );
  }
}
