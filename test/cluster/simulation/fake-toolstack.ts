/** A fake xapi for the real high availability of a simulated host. */
import type { HighAvailability } from '../../../cluster/ha/index.ts';
import type { LeaseState } from '../../../cluster/ha/lease.ts';
import type { ScriptResult } from '../../../cluster/ha/scripts.ts';
import type { HaState } from '../../../cluster/ha/state.ts';
import { followXapi } from '../../../cluster/ha/xapi-health.ts';
import type { Monitor } from '../../../cluster/monitor/monitor.ts';
import { type LivesetHost, parseLiveset, uuidOf } from '../../ha/liveset.ts';
import type { SimulatedHost } from './host.ts';
import type { Pool } from './pool.ts';
import type { SimulatedLun } from './storage.ts';

/** Milliseconds between two queries. */
const pause = 2_000;

export class FakeToolstack {
  readonly #pool: Pool;
  readonly #host: SimulatedHost;
  #ha: HighAvailability | undefined;
  #saved: HaState | undefined;
  #renewedAt: number | undefined;
  #xapi = Promise.resolve();
  #liveset: readonly LivesetHost[] = [];
  /** Whether an admin has asked for `xe host-emergency-ha-disable`. */
  isDisabled = false;
  runsVms = false;
  isCoordinator = false;

  constructor(pool: Pool, host: SimulatedHost) {
    this.#pool = pool;
    this.#host = host;
  }

  get lease(): LeaseState {
    return this.#ha?.lease.state ?? 'none';
  }

  /** The first problem; undefined if there is none. */
  get lack(): string | undefined {
    if (this.isDisabled) return undefined;
    if (!this.runsVms) return 'has not joined high availability';
    const wrong = this.#liveset.find(({ id, liveness }) => liveness !== this.#pool.hosts[id - 1]?.isAlive);
    if (wrong !== undefined) return `calls host${wrong.id} ${wrong.liveness ? 'live' : 'dead'}`;
    return this.#liveset.some(({ master }) => master) ? undefined : 'knows no coordinator';
  }

  /** Whether this host believes that another one may run VMs. */
  #callsLive(host: number): boolean {
    return this.#liveset.some(({ id, liveness }) => id === host && liveness);
  }

  /** Whether another host has started again and joined while this one was fenced. */
  #hasMissedStart(host: number): boolean {
    const { hosts, luns } = this.#pool;
    const other = hosts[host - 1];
    const lun = luns[0] as SimulatedLun;
    const isFenced = lun.replayed.has(this.#host.life) || !this.#host.uses(lun);
    return isFenced && other !== undefined && !other.life.endsWith('.1');
  }

  /** Connects a new monitor. */
  connect(monitor: Monitor, reset: (why: string) => void, signal: AbortSignal): void {
    const [pool, host] = [this.#pool, this.#host];
    const lun = pool.luns[0] as SimulatedLun;
    const hosts = pool.hosts.map(({ id }) => ({ nodeId: id, uuid: uuidOf(id) }));
    const ha = monitor.addHa({
      uuid: uuidOf(host.id),
      boot: host.life,
      store: {
        read: () => this.#saved,
        write: (state) => {
          if (!signal.aborted) this.#saved = state;
        },
        noteRenewal: (at) => {
          if (!host.hasRoomForNotes) throw new Error('no space left on device');
          if (!signal.aborted) this.#renewedAt = at;
        },
        readRenewal: () => this.#renewedAt,
      },
      readSettings: () => ({ generation: 'first', timeout: pool.shape.haTimeout ?? 0, hosts }),
      findHeartbeatSr: () =>
        host.uses(lun)
          ? { scsiId: lun.id, hasRedoLog: true, hasLocks: host.dlm?.isReady === true }
          : undefined,
      startWatchdog: async () => {
        if (!signal.aborted) host.startWatchdog();
      },
      isAllStorageFenced: async () => pool.shape.isAllStorageFenced === true,
      reset,
    });
    this.#ha = ha;
    const xapi = {
      interval: 60_000,
      isHealthy: async () => true,
      start: async () => {},
      stop: async () => {
        pool.tell(`the monitor of host${host.id} stops its xapi`);
        if (host.hasManagement) pool.fault(`the xapi of host${host.id} was healthy and is stopped`);
        this.isCoordinator = false;
        return true;
      },
    };
    for (const task of [ha.follow(signal), followXapi(ha, xapi, reset, signal)])
      task.catch((error: Error) => pool.fault(`HA of host${host.id} ended: ${error}`));
  }

  /** Follows the power of the host. */
  boot(): void {
    this.#xapi = this.#runXapi(this.#host.life).catch(({ message }: Error) =>
      this.#pool.fault(`host${this.#host.id}: ${message}`),
    );
  }

  end(): void {
    this.runsVms = false;
    this.isCoordinator = false;
    this.isDisabled = false;
    this.#liveset = [];
    this.#renewedAt = undefined;
  }

  /** xapi's part of a shutdown. It ends with xapi. */
  async shutDown(): Promise<void> {
    this.isDisabled = true;
    if (this.runsVms) await this.#xapi;
    this.runsVms = false;
    this.isCoordinator = false;
  }

  /** The monitor's part. */
  async leave(): Promise<void> {
    await this.#host.run(async () => await this.#ha?.leave());
  }

  async #runXapi(life: string): Promise<void> {
    const { clock } = this.#pool;
    const call = (line: string) => this.#call(line, life);
    if (life === '1.1') while ((await call('ha_set_pool_state init')).code !== 0) await clock.sleep(pause);
    while ((await call('ha_start_daemon')).code !== 0) await clock.sleep(pause);
    this.runsVms = !this.isDisabled;
    for (let known = ''; !this.isDisabled; await clock.sleep(pause)) {
      const { text } = await call('ha_query_liveset');
      this.#judge(text === known ? this.#liveset : parseLiveset(text, this.#host.id));
      known = text;
      if (this.#liveset.some(({ master }) => master) || (await call('ha_propose_master')).text !== 'TRUE')
        continue;
      if (this.#pool.hosts.some(({ toolstack }) => toolstack?.isCoordinator))
        throw new Error('it is a second coordinator');
      this.#pool.tell(`host${this.#host.id} is the coordinator`);
      this.isCoordinator = true;
    }
    for (const line of ['ha_disarm_fencing', 'ha_stop_daemon', 'ha_set_excluded'])
      if ((await call(line)).code !== 0) throw new Error(`${line} has failed`);
  }

  #judge(liveset: readonly LivesetHost[]): void {
    for (const { id, liveness } of liveset) {
      const runsVms = this.#pool.hosts[id - 1]?.toolstack?.runsVms === true;
      // A host that is cut off does not hear that another host has returned. It is fenced then, and cannot act.
      const isStale =
        this.#pool.excuses.has(this.#host) && (!this.#callsLive(id) || this.#hasMissedStart(id));
      if (!liveness && runsVms && !isStale) throw new Error(`it calls host${id} dead, which runs VMs`);
    }
    this.#liveset = liveset;
  }

  /** Repeats a script after a restart of the monitor, as its client does. Never returns after the host's end. */
  async #call(line: string, life: string): Promise<ScriptResult> {
    const host = this.#host;
    let result: ScriptResult | undefined;
    for (;;) {
      if (!host.isAlive || host.life !== life) await new Promise(() => {});
      if (host.isFrozen) await this.#pool.clock.sleep(pause);
      else if (result !== undefined) return result;
      else result = await host.run(async () => await this.#ha?.scripts.run(line)).catch(() => undefined);
    }
  }
}
