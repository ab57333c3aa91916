/** A guest that writes to the SR of one LUN, during one life of its host. It reports writes that must never succeed or fail. */
import type { SimulatedHost } from './host.ts';
import type { Pool } from './pool.ts';
import type { SimulatedLun, SimulatedPath } from './storage.ts';

/** Milliseconds. */
const pause = 1_000;
/** Until `SR.attach` gives up on its mount. */
const mountTimeout = 300_000;
/** Until an admin restarts a host that has lost an SR without a fence. */
const adminTime = 300_000;
/** Until the monitor has checked each path. */
const checkTime = 4_000;
/** Linux aborts a slower write. */
const slowWrite = 14_000;

export class Guest {
  /** Whether the host has the SR. */
  isAttached = false;
  isSuspended = false;
  isRunning = false;
  readonly #pool: Pool;
  readonly #host: SimulatedHost;
  readonly #life: string;
  readonly #lun: SimulatedLun;
  #straysSince: number | undefined;
  #attach: Promise<void> | undefined;

  constructor(pool: Pool, host: SimulatedHost, lun: SimulatedLun) {
    this.#pool = pool;
    this.#host = host;
    this.#life = host.life;
    this.#lun = lun;
  }

  get #isOver(): boolean {
    return !this.#host.isAlive || this.#host.life !== this.#life;
  }

  /** `SR.attach`. Never returns after the host's end. */
  async attach(): Promise<void> {
    this.#attach ??= this.#mount().finally(() => {
      this.#attach = undefined;
    });
    await this.#attach.finally(() => (this.#isOver ? new Promise(() => {}) : undefined));
  }

  async #mount(): Promise<void> {
    const [pool, host, { id, journals }] = [this.#pool, this.#host, this.#lun];
    if (this.isAttached || this.#isOver) return;
    if (!pool.corosync.votes.isQuorate(pool.corosync.nodeOf(host.id)))
      throw new Error('The cluster has no quorum.');
    await host.run((monitor) => monitor.luns.guard(id));
    if (!(await this.#awaitLocks(mountTimeout))) {
      await host.run((monitor) => monitor.luns.release(id));
      throw new Error('The mount has got no locks.');
    }
    if (this.#isOver || host.dlm === undefined) return;
    this.isAttached = true;
    host.dlm.hasState = true;
    journals.set(this.#life, host.dlm.node);
    pool.tell(`host${host.id} mounts ${id}`);
    pool.replayBy(host);
  }

  /** Stops the guest, and detaches the SR. Both need locks and writes. */
  async detach(): Promise<void> {
    await this.#attach?.catch(() => {});
    await this.#awaitLocks(this.isAttached ? Number.POSITIVE_INFINITY : 0);
    if (this.#isOver || !this.isAttached) return;
    this.isAttached = false;
    this.#lun.journals.delete(this.#life);
  }

  async #awaitLocks(timeout: number): Promise<boolean> {
    const [{ clock }, host] = [this.#pool, this.#host];
    for (const end = clock.now + timeout; !this.#isOver && clock.now < end; await clock.sleep(pause))
      if (host.dlm?.isReady && host.reaches(this.#lun) && !this.isSuspended) return true;
    return this.#isOver;
  }

  /** Starts the guest, if its SR is plugged. */
  start(): void {
    if (this.isRunning || !this.isAttached) return;
    this.isRunning = true;
    this.#writeSoon();
  }

  /** Completes a write that a failed path has delayed. */
  writeLate(path: SimulatedPath): void {
    // Such a write can count as flushed (docs/fencing.md).
    if (this.isAttached && !this.#isOver) this.#write(path, { isLate: true });
  }

  /** Sends a write that stays in the array's queue for some milliseconds. */
  writeSlowly(path: SimulatedPath, delay: number): void {
    this.#write(path, { delay });
  }

  #writeSoon(): void {
    const { clock, random } = this.#pool;
    clock.after(300 + random.below(600), () => this.#host.whenAwake(() => this.#writeNow()));
  }

  #writeNow(): void {
    if (this.#isOver || !this.isAttached) return;
    const paths = this.#host.paths.get(this.#lun.id) ?? [];
    const path = this.#pool.random.pick(paths.filter(({ isUsed, isAdmitted }) => isUsed && isAdmitted));
    // The monitor of thin arrays pauses guests.
    if (path !== undefined && !this.isSuspended && !this.#lun.lun.isFull) this.#write(path);
    this.#writeSoon();
  }

  #write(path: SimulatedPath, { isLate = false, delay = 0 } = {}): void {
    const [pool, { id, lun, replayed, weather }] = [this.#pool, this.#lun];
    if (path.target !== lun) {
      this.#writeElsewhere(path);
      return;
    }
    if (!lun.takesWrite(path.registration)) {
      this.#loseSr(isLate);
      return;
    }
    const isQueued = lun.queue(path.registration);
    const land = (): void => {
      if (!isQueued() || !replayed.has(this.#life)) return;
      if (lun.hasBrokenPromise)
        pool.excuses.count(
          'it wrote after its replay, to an array that had broken its promise to keep registrations',
        );
      else pool.fault(`host${this.#host.id} writes to ${id} after its journal was replayed`);
    };
    if (delay > 0) pool.clock.after(delay, land);
    else if (weather.slowness === 0) land();
    else pool.clock.after(pool.random.below(slowWrite), land);
  }

  /** Writes reach another LUN until the monitor's next check (docs/fencing.md). */
  #writeElsewhere({ name }: SimulatedPath): void {
    const pool = this.#pool;
    this.#straysSince ??= pool.clock.now;
    if (pool.events === 1 && pool.clock.now - this.#straysSince > checkTime)
      pool.fault(`host${this.#host.id} keeps writing to another LUN by ${name}`);
  }

  #loseSr(isLate: boolean): void {
    const [pool, host, { id }] = [this.#pool, this.#host, this.#lun];
    this.isAttached = false;
    pool.tell(`host${host.id} has no registration on ${id} and loses its SR`);
    // The guest gets an error for this flush, which scenario refused-flush of the lab shows (docs/fencing.md).
    if (isLate) pool.excuses.count('its flush was delayed on a path that failed');
    else if (host.hasSlept) pool.excuses.count('its flush was refused after a freeze');
    else pool.fault(`a flush of a guest on host${host.id} to ${id} is refused`);
    if (!pool.excuses.has(host)) pool.fault(`host${host.id} was healthy and loses ${id}`);
    pool.clock.after(adminTime, () => {
      if (!this.#isOver) host.end();
    });
  }
}
