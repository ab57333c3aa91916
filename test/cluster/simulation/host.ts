/** A simulated host with the real monitor. */
import { addAbortListener } from 'node:events';
import { Monitor } from '../../../cluster/monitor/monitor.ts';
import { plugLate } from '../../../cluster/pool/late-plug.ts';
import type { Key } from '../../../cluster/reservations/index.ts';
import { type Process, processes } from './clock.ts';
import type { Dlm } from './dlm.ts';
import { FakePlugs } from './fake-plugs.ts';
import { FakeToolstack } from './fake-toolstack.ts';
import { Guest } from './guest.ts';
import { kernelOf } from './kernel.ts';
import type { Pool } from './pool.ts';
import { startReleasedMonitor } from './released-monitor.ts';
import { type SimulatedLun, SimulatedPath } from './storage.ts';

/** Milliseconds. */
export const bootTime = 30_000;
/** The watchdog's timeout with and without a lease, and the pause between two feedings. */
const [leaseTimeout, usualTimeout, feedingPause] = [25_000, 30_000, 2_000];

export class SimulatedHost {
  readonly id: number;
  /** Set in pools with high availability. */
  readonly toolstack: FakeToolstack | undefined;
  readonly paths = new Map<string, readonly SimulatedPath[]>();
  readonly guests = new Map<string, Guest>();
  /** The LUNs that the monitor has noted in this boot. */
  readonly guarded = new Map<string, Key>();
  readonly replacements = new Map<string, string>();
  readonly unsafeSince = new Map<string, number | undefined>();
  isAlive = false;
  /** False while it has only the cluster's other networks. */
  hasManagement = true;
  /** Whether it is off until {@link start} is called. */
  staysOff = true;
  /** Whether it was frozen since its start. */
  hasSlept = false;
  hasDlm = true;
  /** False while /run is full. */
  hasRoomForNotes = true;
  /** Whether it has the current monitor. Otherwise it has the released one. */
  isUpgraded: boolean;
  /** Whether it has booted with the current version. */
  outlivesGap = false;
  /** When corosync has last separated it from half of the hosts, or more. */
  minorityAt = Number.NEGATIVE_INFINITY;
  readonly #pool: Pool;
  #starts = 0;
  #thaw: PromiseWithResolvers<void> | undefined;
  #monitor: { readonly process: Process; readonly program: Monitor } | undefined;
  #plugs: FakePlugs | undefined;
  #ending = new AbortController();
  #stopWatchdog: (() => void) | undefined;
  #isShuttingDown = false;

  constructor(pool: Pool, id: number) {
    this.#pool = pool;
    this.id = id;
    this.isUpgraded = !pool.shape.isUpgrading;
    this.toolstack = pool.hasHa ? new FakeToolstack(pool, this) : undefined;
  }

  /** Identifies this host from its last start on. */
  get life(): string {
    return `${this.id}.${this.#starts}`;
  }

  get isFrozen(): boolean {
    return this.#thaw !== undefined;
  }

  get dlm(): Dlm | undefined {
    return this.#pool.dlmOf(this.#pool.corosync.nodeOf(this.id));
  }

  /** Whether it runs with all its SRs, and is not on its way up or down. */
  get isSettled(): boolean {
    return this.isAlive && this.hasDlm && !this.isFrozen && this.#pool.luns.every((lun) => this.uses(lun));
  }

  /** The first problem of this host; undefined if it is healthy. */
  get lack(): string | undefined {
    if (!this.isAlive) return 'is off';
    if (this.#isShuttingDown) return 'has not finished its shutdown';
    if (!this.hasDlm) return 'has locks without a dlm_controld';
    const states = this.#monitor?.program.luns.list ?? [];
    for (const [id, { isAttached, isSuspended, isRunning }] of this.guests) {
      const state = states.find(({ scsiId }) => scsiId === id);
      if (!isAttached) return `has not attached ${id}`;
      if (state?.state !== 'well') return `says that ${id} is ${state?.state} (${state?.why})`;
      if (isSuspended) return `holds the writes to ${id}`;
      if (!isRunning) return `has not started the guest on ${id}`;
    }
    return this.dlm?.isReady ? this.toolstack?.lack : 'waits for locks';
  }

  start(): void {
    if (this.isAlive) return;
    const pool = this.#pool;
    this.#starts += 1;
    Object.assign(this, { isAlive: true, staysOff: false, hasSlept: false, hasDlm: true });
    this.outlivesGap = this.isUpgraded;
    this.#isShuttingDown = false;
    this.#thaw = undefined;
    this.guarded.clear();
    this.replacements.clear();
    this.unsafeSince.clear();
    for (const each of pool.luns) {
      // New sessions have no registrations. The array keeps those of the old sessions.
      const names = ['a', 'b'].map((port) => `host${this.life} ${port} ${each.id}`);
      const make = (name: string) =>
        new SimulatedPath(pool, each, name, each.joinsPaths ? (names[0] ?? name) : name);
      this.paths.set(each.id, names.map(make));
      this.guests.set(each.id, new Guest(pool, this, each));
    }
    pool.startCluster(this);
    this.#plugs = new FakePlugs(pool, new Map(this.guests));
    this.startMonitor();
    this.toolstack?.boot();
    void this.#plugs.boot();
  }

  /** Starts or restarts the monitor. */
  startMonitor(): void {
    this.stopMonitor();
    this.#ending = new AbortController();
    const [pool, { signal }] = [this.#pool, this.#ending];
    const process: Process = {
      name: `host${this.id}`,
      clockError: pool.random.below(2) * pool.random.below(2_000),
      whenRunning: (work) => this.whenAwake(() => signal.aborted || work()),
    };
    const kernel = kernelOf(pool, this, process);
    processes.run(process, () => {
      const program = this.isUpgraded
        ? new Monitor(kernel)
        : startReleasedMonitor(kernel, pool.keyOf(this.id));
      this.#monitor = { process, program };
      this.toolstack?.connect(program, kernel.reset, signal);
      const tasks = [
        program.followCluster(signal),
        program.luns.watch(signal),
        program.stalemate.watch(signal),
      ];
      if (this.isUpgraded && this.#plugs !== undefined)
        tasks.push(
          program.followQuorum(signal),
          plugLate(this.#plugs, () => program.isQuorate, signal),
        );
      for (const task of tasks)
        task.catch((error: Error) => pool.fault(`the monitor of host${this.id} ended: ${error}`));
      this.#feedWatchdog(program);
    });
  }

  stopMonitor(): void {
    this.#ending.abort();
    const node = this.#pool.corosync.nodeOf(this.id);
    if (node !== undefined) this.#pool.corosync.leave(node);
  }

  /** As the monitor's main loop. A host has a watchdog only with a lease, or with an array that forgets. */
  #feedWatchdog(monitor: Monitor): void {
    const lease = this.toolstack?.lease ?? 'none';
    const luns = monitor.luns.list;
    const hasDriver = this.#stopWatchdog !== undefined || luns.some(({ forgets }) => forgets);
    if (lease === 'valid' || (lease === 'none' && luns.length > 0 && hasDriver))
      this.startWatchdog(lease === 'valid' ? leaseTimeout : usualTimeout);
    else if (lease === 'none') this.#stopWatchdog?.();
    setTimeout(() => this.#feedWatchdog(monitor), feedingPause);
  }

  startWatchdog(timeout = leaseTimeout): void {
    this.#stopWatchdog?.();
    this.#stopWatchdog = this.#pool.clock.after(timeout, () => this.reset('Its watchdog has run out'));
  }

  reset(why: string): void {
    const pool = this.#pool;
    pool.tell(`host${this.id} is reset: ${why}`);
    if (!pool.excuses.use(this)) pool.fault(`host${this.id} was healthy and is reset: ${why}`);
    pool.resets.push(this);
    this.end();
  }

  /** Cuts the host's power, and starts it again after some milliseconds. */
  end(pause = bootTime): void {
    if (!this.isAlive) return;
    this.isAlive = false;
    this.#ending.abort();
    this.#stopWatchdog?.();
    this.#stopWatchdog = undefined;
    this.#pool.corosync.end(this.id);
    this.toolstack?.end();
    this.staysOff = pause === Number.POSITIVE_INFINITY;
    if (!this.staysOff) this.#pool.clock.after(pause, () => this.start());
  }

  /** Shuts the host down cleanly, and starts it again some milliseconds later. */
  async shutDown(pause: number): Promise<void> {
    if (!this.isAlive || this.#isShuttingDown) return;
    const [pool, { life }] = [this.#pool, this];
    this.#isShuttingDown = true;
    const steps = [
      () => this.toolstack?.shutDown(),
      () => Promise.all([...this.guests.values()].map((guest) => guest.detach())),
      () => this.toolstack?.leave(),
      ...[...this.guests.keys()].map((id) => () => this.run(({ luns }) => luns.release(id))),
      () => new Promise<void>((resolve) => this.whenAwake(resolve)),
    ];
    for (const step of steps) {
      await step()?.catch(() => {});
      if (!this.isAlive || this.life !== life) return;
    }
    const { dlm } = this;
    if (dlm !== undefined) dlm.hasLeft = pool.corosync.isRunning(dlm.node);
    pool.tell(`host${this.id} has shut down`);
    this.stopMonitor();
    pool.corosync.end(this.id, { isClean: true });
    this.end(pause);
  }

  /** Ends corosync, and with it dlm_controld. An admin restarts a host that the monitor does not reset, because it has no SR. */
  loseCorosync(): void {
    this.hasDlm = false;
    this.#pool.corosync.end(this.id);
    if (this.guarded.size === 0) this.end();
  }

  freeze(): void {
    this.hasSlept = true;
    this.#thaw ??= Promise.withResolvers();
    this.#pool.corosync.freeze(this.id, true);
  }

  thaw({ hasToken = this.#pool.random.below(2) === 0 } = {}): void {
    this.#pool.corosync.freeze(this.id, false, { hasToken });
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
    const { process, program } = this.#monitor;
    const { promise, resolve, reject } = Promise.withResolvers<T>();
    using _ = addAbortListener(this.#ending.signal, () => reject(new Error('the monitor has ended')));
    process.whenRunning(() => processes.run(process, () => work(program).then(resolve, reject)));
    return await promise;
  }

  /** Whether it has mounted the SR of a LUN. */
  uses({ id }: SimulatedLun): boolean {
    return this.isAlive && this.guests.get(id)?.isAttached === true;
  }

  /** Whether it can write its heartbeats to a LUN in time. */
  reaches({ id, lun, weather }: SimulatedLun): boolean {
    const isWritable = !weather.isSilent && weather.slowness === 0 && (!lun.isFull || lun.overwritesInPlace);
    const hasPath = this.paths.get(id)?.some(({ state, target }) => state === 'well' && target === lun);
    const hasRoom = lun.keys.size < lun.room || [...lun.keys.values()].includes(this.#pool.keyOf(this.id));
    return isWritable && hasRoom && hasPath === true && !this.isFrozen;
  }
}
