/** A simulated host with the real monitor and a guest that writes to each LUN. */
import { addAbortListener } from 'node:events';
import { Monitor } from '../../../cluster/monitor/monitor.ts';
import type { Key } from '../../../cluster/reservations/index.ts';
import { FakeToolstack } from './fake-toolstack.ts';
import { clusterName, type Pool, type SimulatedLun } from './pool.ts';
import { SimulatedPath } from './storage.ts';

/** Milliseconds. */
const bootTime = 30_000;
const attachPause = 5_000;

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
  #thaw: PromiseWithResolvers<void> | undefined;
  #hasSlept = false;
  #monitor: Monitor | undefined;
  #monitorStartedAt = Number.NEGATIVE_INFINITY;
  #ending = new AbortController();
  readonly paths = new Map<string, readonly SimulatedPath[]>();
  readonly #held = new Set<string>();
  readonly #guarded = new Map<string, Key>();
  readonly #attached = new Set<string>();

  constructor(pool: Pool, id: number) {
    this.#pool = pool;
    this.id = id;
    this.toolstack = pool.hasHa ? new FakeToolstack(pool, this) : undefined;
  }

  /** Identifies this host from its last start on. */
  get life(): string {
    return `${this.id}.${this.#starts}`;
  }

  /** Whether the monitor has just restarted and has not read the registrations yet. */
  get hasNewMonitor(): boolean {
    return this.#pool.clock.now - this.#monitorStartedAt < 100;
  }

  get isFrozen(): boolean {
    return this.#thaw !== undefined;
  }

  /** The first problem of this host; undefined if it is healthy. */
  get lack(): string | undefined {
    if (!this.isAlive) return 'is off';
    if (this.#pool.stalled.includes(this)) return 'waits for a decision about its locks';
    const states = this.#monitor?.luns.list ?? [];
    for (const { id } of this.#pool.luns) {
      const state = states.find(({ scsiId }) => scsiId === id);
      if (!this.#attached.has(id)) return `has not attached ${id}`;
      if (state?.state !== 'well') return `says that ${id} is ${state?.state} (${state?.why})`;
      if (this.#held.has(id)) return `holds the writes to ${id}`;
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
    this.#hasSlept = false;
    for (const each of [this.#held, this.#guarded, this.#attached, this.paths]) each.clear();
    for (const each of this.#pool.luns) {
      // New sessions have no registrations. The array keeps those of the old sessions.
      const names = ['a', 'b'].map((port) => `host${this.life} ${port} ${each.id}`);
      const make = (name: string) =>
        new SimulatedPath({ ...each, ...this.#pool }, name, each.joinsPaths ? (names[0] ?? name) : name);
      this.paths.set(each.id, names.map(make));
    }
    this.#pool.corosync.start(this.id);
    this.startMonitor();
    this.toolstack?.boot();
    for (const each of this.#pool.luns) void this.#useLun(each, this.life);
  }

  /** Starts or restarts the monitor. */
  startMonitor(): void {
    this.#ending.abort();
    this.#ending = new AbortController();
    const { signal } = this.#ending;
    const kernel = this.#kernel(signal);
    const monitor = new Monitor(kernel);
    this.toolstack?.connect(monitor, kernel.reset, signal);
    this.#monitor = monitor;
    this.#monitorStartedAt = this.#pool.clock.now;
    for (const follow of [
      monitor.followCluster(signal),
      monitor.luns.watch(signal),
      monitor.stalemate.watch(signal),
    ])
      follow.catch((error: Error) => this.#pool.fault(`the monitor of host${this.id} ended: ${error.stack}`));
  }

  reset(why: string): void {
    const pool = this.#pool;
    pool.tell(`host${this.id} is reset: ${why}`);
    // With high availability, a host cannot wait without the other hosts and the storage.
    const isIsolated =
      pool.hasHa && pool.corosync.seenBy(this.id).length * 2 <= pool.hosts.length && pool.hasStorageFault;
    if (!this.mayLose && !isIsolated) pool.fault(`host${this.id} was healthy and is reset: ${why}`);
    this.end();
    // Three or more hosts are all reset if the array has forgotten its registrations while they were separated.
    if (
      (pool.isPair || !pool.hasForgotten) &&
      !(pool.hasHa && (pool.hasStorageFault || this.#hasSlept)) &&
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
    this.#hasSlept = true;
    this.#thaw ??= Promise.withResolvers();
    this.#pool.corosync.freeze(this.id, true);
  }

  thaw(): void {
    this.#pool.corosync.freeze(this.id, false);
    this.#thaw?.resolve();
    this.#thaw = undefined;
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
    return this.#attached.has(id);
  }

  /** Completes a write that a failed path has delayed. */
  writeLate(lun: SimulatedLun, path: SimulatedPath): void {
    // Such a write can count as flushed (docs/fencing.md).
    if (this.uses(lun)) this.#write(lun, path, { isLate: true });
  }

  #kernel(signal: AbortSignal) {
    const pool = this.#pool;
    const { life } = this;
    // A host that was turned off never continues. A frozen host continues later.
    const awake = async (): Promise<void> => {
      if (signal.aborted || this.life !== life) await new Promise(() => {});
      if (this.#thaw !== undefined) await this.#thaw.promise;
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
          isInUse: path.isInUse,
          command: async (...words: Parameters<SimulatedPath['command']>) => {
            await awake();
            const answer = await path.command(...words);
            await awake();
            return answer;
          },
        })),
      suspendWrites: async (scsiId: string) => {
        await awake();
        this.#held.add(scsiId);
      },
      resumeWrites: async (scsiId: string) => {
        await awake();
        this.#held.delete(scsiId);
      },
      leavePaths: async () => {},
      storageTimeout: 120_000,
      tellFenced: () => {},
      isUndecided: async () => {
        await awake();
        return pool.stalled.includes(this);
      },
      hasLeftoverLocks: async () => false,
      reset: (why: string) => {
        if (!signal.aborted && this.life === life) this.reset(why);
      },
      readRecord: () => undefined,
      adopt: async () => {},
      reload: async () => {},
      configuredHosts: () => pool.hosts.map(({ id }) => id),
    };
  }

  /** Attaches the SR of a LUN, and then writes to it. */
  async #useLun(lun: SimulatedLun, life: string): Promise<void> {
    const { clock, random } = this.#pool;
    const isOver = (): boolean => !this.isAlive || this.life !== life;
    while (!this.#attached.has(lun.id)) {
      await clock.sleep(attachPause);
      if (isOver()) return;
      if (this.#pool.corosync.waitsForAll(this.id)) continue;
      await this.run((monitor) => monitor.luns.guard(lun.id)).then(
        () => this.#attached.add(lun.id),
        () => {},
      );
    }
    if (isOver()) return;
    this.hasJoined = true;
    for (;;) {
      await clock.sleep(300 + random.below(600));
      if (this.#thaw !== undefined) await this.#thaw.promise;
      if (isOver() || !this.#attached.has(lun.id)) return;
      const path = random.pick((this.paths.get(lun.id) ?? []).filter((each) => each.isUsed));
      if (path !== undefined && !this.#held.has(lun.id)) this.#write(lun, path);
    }
  }

  #write({ id, lun, replayed }: SimulatedLun, path: SimulatedPath, { isLate = false } = {}): void {
    if (lun.takesWrite(path.registration)) {
      if (replayed.has(this.life) && !this.#pool.isOpen)
        this.#pool.fault(`host${this.id} writes to ${id} after its journal was replayed`);
      return;
    }
    this.#attached.delete(id);
    this.#pool.tell(`host${this.id} has no registration on ${id} and loses its SR`);
    // Linux before 5.3 reports a successful flush to the guest. A host that was frozen does not know yet that it was fenced.
    const seen = this.#pool.corosync.seenBy(this.id);
    if (!isLate && !this.#hasSlept && (seen.length < 2 || !this.#pool.isQuorate(seen)))
      this.#pool.fault(`a flush of a guest on host${this.id} to ${id} is lost`);
    if (!this.mayLose) this.#pool.fault(`host${this.id} was healthy and loses ${id}`);
    this.mayLose = true;
  }
}
