/** A guest that writes to the SR of one LUN, during one life of its host. It reports writes that must never succeed or fail. */
import type { SimulatedHost } from './host.ts';
import type { Pool } from './pool.ts';
import type { SimulatedLun, SimulatedPath } from './storage.ts';

/** Milliseconds. */
const attachPause = 5_000;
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
  readonly #pool: Pool;
  readonly #host: SimulatedHost;
  readonly #life: string;
  readonly #lun: SimulatedLun;
  #straysSince: number | undefined;

  constructor(pool: Pool, host: SimulatedHost, lun: SimulatedLun) {
    this.#pool = pool;
    this.#host = host;
    this.#life = host.life;
    this.#lun = lun;
  }

  get #isOver(): boolean {
    return !this.#host.isAlive || this.#host.life !== this.#life;
  }

  /** Attaches the SR, and then writes to it. */
  async run(): Promise<void> {
    const [{ clock, corosync }, host] = [this.#pool, this.#host];
    while (!this.isAttached) {
      await clock.sleep(attachPause);
      if (this.#isOver) return;
      if (corosync.waitsForAll(host.id)) continue;
      this.isAttached = await host
        .run((monitor) => monitor.luns.guard(this.#lun.id))
        .then(
          () => true,
          () => false,
        );
    }
    if (this.#isOver) return;
    host.hasJoined = true;
    this.#pool.replay(this.#lun);
    this.#writeSoon();
  }

  /** Completes a write that a failed path has delayed. */
  writeLate(path: SimulatedPath): void {
    // Such a write can count as flushed (docs/fencing.md).
    if (this.isAttached && !this.#isOver) this.#write(path, { isLate: true });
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

  #write(path: SimulatedPath, { isLate = false } = {}): void {
    const [pool, { id, lun, replayed, weather }] = [this.#pool, this.#lun];
    if (path.target !== lun) {
      this.#writeElsewhere(path);
      return;
    }
    if (!lun.takesWrite(path.registration)) {
      this.#loseSr(isLate);
      return;
    }
    if (pool.isOpen(this.#lun)) return;
    const isQueued = lun.queue(path.registration);
    const land = (): void => {
      if (isQueued() && replayed.has(this.#life))
        pool.fault(`host${this.#host.id} writes to ${id} after its journal was replayed`);
    };
    if (weather.slowness === 0) land();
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
    // Linux before 5.3 reports a successful flush to the guest. A host that was frozen does not know yet that it was fenced.
    const seen = pool.corosync.seenBy(host.id);
    if (!isLate && !host.hasSlept && (seen.length < 2 || !pool.isQuorate(seen)))
      pool.fault(`a flush of a guest on host${host.id} to ${id} is lost`);
    if (!host.mayLose) pool.fault(`host${host.id} was healthy and loses ${id}`);
    host.mayLose = true;
    pool.clock.after(adminTime, () => {
      if (!this.#isOver && !pool.isFenced(this.#life)) host.end();
    });
  }
}
