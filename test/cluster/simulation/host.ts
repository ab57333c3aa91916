/** A simulated host with the real monitor. */
import { addAbortListener } from 'node:events';
import { Monitor } from '../../../cluster/monitor/monitor.ts';
import type { Key } from '../../../cluster/reservations/index.ts';
import { FakeToolstack } from './fake-toolstack.ts';
import { Guest } from './guest.ts';
import { clusterName, type Pool } from './pool.ts';
import { startReleasedMonitor } from './released-monitor.ts';
import { type SimulatedLun, SimulatedPath } from './storage.ts';

/** Milliseconds. */
const bootTime = 30_000;
export const storageTimeout = 120_000;

export class SimulatedHost {
  readonly id: number;
  /** Set in pools with high availability. */
  readonly toolstack: FakeToolstack | undefined;
  readonly #pool: Pool;
  #starts = 0;
  isAlive = false;
  hasPower = true;
  /** Whether it has attached an SR since its start, so that dlm has to fence it if it is lost. */
  hasJoined = false;
  /** Whether a fault justifies a reset of this host, or the loss of its SRs. */
  mayLose = false;
  /** Whether it was frozen since its start. */
  hasSlept = false;
  lacksQuorumUntil = Number.NEGATIVE_INFINITY;
  hasDlm = true;
  /** Whether it has lost its only peer after that peer had registered on a LUN that forgot both (docs/fencing.md). */
  isOvertaken = false;
  /** Whether it has the current monitor. Otherwise it has the released one. */
  isUpgraded: boolean;
  #thaw: PromiseWithResolvers<void> | undefined;
  #monitor: Monitor | undefined;
  /** The LUNs that were in use when the monitor started. */
  #inherited: readonly string[] = [];
  #hasStartedOnSlowLun = false;
  #ending = new AbortController();
  readonly paths = new Map<string, readonly SimulatedPath[]>();
  readonly guests = new Map<string, Guest>();
  readonly #guarded = new Map<string, Key>();

  constructor(pool: Pool, id: number) {
    this.#pool = pool;
    this.id = id;
    this.isUpgraded = !pool.isUpgrading;
    this.toolstack = pool.hasHa ? new FakeToolstack(pool, this) : undefined;
  }

  /** Identifies this host from its last start on. */
  get life(): string {
    return `${this.id}.${this.#starts}`;
  }

  /** Whether the monitor has restarted and may not have finished its first check. On a slow LUN that check takes minutes. */
  get hasNewMonitor(): boolean {
    if (this.#inherited.length > 0 && this.#hasStartedOnSlowLun) return true;
    return this.#inherited.some((id) => this.#monitor?.luns.lastReading(id) === undefined);
  }

  get isFrozen(): boolean {
    return this.#thaw !== undefined;
  }

  /** The first problem of this host; undefined if it is healthy. */
  get lack(): string | undefined {
    if (!this.isAlive) return 'is off';
    if (this.#pool.stalled.includes(this)) return 'waits for a decision about its locks';
    if (!this.hasDlm) return 'has locks without a dlm_controld';
    const states = this.#monitor?.luns.list ?? [];
    for (const [id, { isAttached, isSuspended }] of this.guests) {
      const state = states.find(({ scsiId }) => scsiId === id);
      if (!isAttached) return `has not attached ${id}`;
      if (state?.state !== 'well') return `says that ${id} is ${state?.state} (${state?.why})`;
      if (isSuspended) return `holds the writes to ${id}`;
    }
    return this.toolstack?.lack;
  }

  start(): void {
    this.#starts += 1;
    this.isAlive = true;
    this.hasJoined = false;
    this.mayLose = false;
    this.hasPower = true;
    this.#thaw = undefined;
    this.hasSlept = false;
    this.lacksQuorumUntil = Number.NEGATIVE_INFINITY;
    this.isOvertaken = false;
    this.hasDlm = true;
    this.#guarded.clear();
    for (const each of this.#pool.luns) {
      // New sessions have no registrations. The array keeps those of the old sessions.
      const names = ['a', 'b'].map((port) => `host${this.life} ${port} ${each.id}`);
      const make = (name: string) =>
        new SimulatedPath(this.#pool, each, name, each.joinsPaths ? (names[0] ?? name) : name);
      this.paths.set(each.id, names.map(make));
      this.guests.set(each.id, new Guest(this.#pool, this, each));
    }
    this.#pool.corosync.start(this.id);
    this.startMonitor();
    this.toolstack?.boot();
    for (const guest of this.guests.values()) void guest.run();
  }

  /** Starts or restarts the monitor. */
  startMonitor(): void {
    this.#ending.abort();
    this.#ending = new AbortController();
    const { signal } = this.#ending;
    const kernel = this.#kernel(signal);
    const monitor = this.isUpgraded
      ? new Monitor(kernel)
      : startReleasedMonitor(kernel, this.#pool.keyOf(this.id));
    this.toolstack?.connect(monitor, kernel.reset, signal);
    this.#monitor = monitor;
    this.#inherited = [...this.#guarded.keys()];
    this.#hasStartedOnSlowLun = this.#pool.luns.some(({ weather }) => weather.slowness > 0);
    for (const follow of [
      monitor.followCluster(signal),
      monitor.luns.watch(signal),
      monitor.stalemate.watch(signal),
    ])
      follow.catch((error: Error) => this.#pool.fault(`the monitor of host${this.id} ended: ${error}`));
  }

  reset(why: string): void {
    const pool = this.#pool;
    pool.tell(`host${this.id} is reset: ${why}`);
    // With high availability, a host cannot wait without the other hosts and the storage.
    const lacksStorage = pool.hasStorageFault || pool.luns.some(({ weather }) => weather.slowness > 0);
    const isIsolated =
      pool.hasHa && pool.corosync.seenBy(this.id).length * 2 <= pool.hosts.length && lacksStorage;
    if (!this.mayLose && !isIsolated) pool.fault(`host${this.id} was healthy and is reset: ${why}`);
    this.end();
    // Three or more hosts are all reset if the array has forgotten its registrations while they were separated.
    if (
      (pool.isPair ? !this.isOvertaken : !pool.hasForgotten) &&
      !(pool.hasHa && (lacksStorage || this.hasSlept)) &&
      pool.hosts.every(({ isAlive, hasPower }) => !isAlive && hasPower)
    )
      pool.fault('all hosts are off');
  }

  /** Turns the host off, and starts it again after some milliseconds. */
  end(pause = bootTime): void {
    if (!this.isAlive) return;
    this.isAlive = false;
    this.#ending.abort();
    this.#pool.corosync.end(this.id);
    this.toolstack?.end();
    this.#pool.clock.after(pause, () => this.start());
  }

  freeze(): void {
    this.hasSlept = true;
    this.#thaw ??= Promise.withResolvers();
    this.#pool.corosync.freeze(this.id, true);
  }

  thaw(): void {
    this.#pool.corosync.freeze(this.id, false);
    this.#thaw?.resolve();
    this.#thaw = undefined;
  }

  /** Calls a function now, or when this host continues after a freeze. */
  whenAwake(work: () => void): void {
    if (this.#thaw === undefined) work();
    else void this.#thaw.promise.then(work);
  }

  /** Sends a request to the monitor, as a program of this host does. */
  async run<T>(work: (monitor: Monitor) => Promise<T>): Promise<T> {
    if (this.#monitor === undefined) throw new Error('it has no monitor');
    const { signal } = this.#ending;
    const ended = Promise.withResolvers<never>();
    using _ = addAbortListener(signal, () => ended.reject(new Error('the monitor has ended')));
    return await Promise.race([work(this.#monitor), ended.promise]);
  }

  /** Whether a guest writes to a LUN. */
  uses({ id }: SimulatedLun): boolean {
    return this.guests.get(id)?.isAttached === true;
  }

  #kernel(signal: AbortSignal) {
    const pool = this.#pool;
    const { life } = this;
    // A host that was turned off never continues. A frozen host continues later.
    const awake = async (): Promise<void> => {
      if (signal.aborted || this.life !== life) await new Promise(() => {});
      if (this.#thaw !== undefined) await this.#thaw.promise;
    };
    const setSuspended = async (scsiId: string, isSuspended: boolean): Promise<void> => {
      await awake();
      (this.guests.get(scsiId) as Guest).isSuspended = isSuspended;
    };
    const facts = async () => {
      await awake();
      const seen = pool.corosync.seenBy(this.id);
      if (seen.length === 0) throw new Error('corosync does not run');
      return {
        name: clusterName,
        nodeId: this.id,
        hosts: pool.hosts.length,
        twoNode: pool.isPair,
        quorate: pool.isQuorate(seen),
        members: pool.hosts.map(({ id }) => ({ nodeId: id, name: `host${id}`, online: seen.includes(id) })),
        gone: pool.goneFor(seen),
      };
    };
    return {
      guarded: {
        read: () => new Map(this.#guarded),
        note: (scsiId: string, key: Key) => void this.#guarded.set(scsiId, key),
        forget: (scsiId: string) => void this.#guarded.delete(scsiId),
      },
      joinGroup: async () => {
        await awake();
        const group = pool.corosync.join(this.id);
        const events = (async function* () {
          for await (const event of group.events) {
            await awake();
            yield event;
          }
        })();
        const send = async (text: string) => {
          await awake();
          await group.send(text);
        };
        const leave = () => group[Symbol.asyncDispose]();
        return { self: group.self, events, send, [Symbol.asyncDispose]: leave };
      },
      askCluster: facts,
      pathsTo: (scsiId: string) =>
        (this.paths.get(scsiId) ?? []).map((path) => ({
          name: path.name,
          scsiId: path.scsiId,
          isInUse: path.isInUse,
          command: async (...words: Parameters<SimulatedPath['command']>) => {
            await awake();
            const answer = await path.command(...words);
            await awake();
            return answer;
          },
        })),
      admitPaths: (scsiId: string, registered: ReadonlySet<string>) => {
        const paths = this.paths.get(scsiId) ?? [];
        if (signal.aborted || !paths.some(({ name }) => registered.has(name))) return;
        for (const path of paths) path.isAdmitted = registered.has(path.name);
      },
      suspendWrites: (scsiId: string) => setSuspended(scsiId, true),
      resumeWrites: (scsiId: string) => setSuspended(scsiId, false),
      leavePaths: async () => {},
      storageTimeout,
      tellFenced: () => {},
      isUndecided: async () => {
        await awake();
        return pool.stalled.includes(this);
      },
      hasLeftoverLocks: async () => !this.hasDlm,
      reset: (why: string) => {
        if (!signal.aborted && this.life === life) this.reset(why);
      },
      readRecord: () => undefined,
      adopt: async () => {},
      reload: async () => {},
      configuredHosts: () => pool.hosts.map(({ id }) => id),
    };
  }
}
