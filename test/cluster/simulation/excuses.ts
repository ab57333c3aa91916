/**
 * The reasons for which a host may be reset or may lose an SR: docs/fencing.md lists each. They follow from the state of the hosts,
 * which is sampled once a second. An excuse lasts until its host starts again.
 */
import type { SimulatedHost } from './host.ts';
import type { Pool } from './pool.ts';

interface Condition {
  /** For how long it must hold. */
  readonly seconds: number | ((pool: Pool) => number);
  holds(pool: Pool, host: SimulatedHost): boolean;
  /** What must be true at the end of that time, or later. */
  needs?(pool: Pool, host: SimulatedHost): boolean;
}

const conditions = {
  'it was frozen': { seconds: 8, holds: (_, host) => host.isFrozen },
  'it had lost a LUN that others reached': {
    seconds: 55,
    holds: (pool, host) =>
      pool.luns.some((lun) => !host.reaches(lun) && others(pool, host).some((other) => other.reaches(lun))),
  },
  'it had lost the network and a LUN that others reached': {
    seconds: 8,
    holds: (pool, host) =>
      pool.luns.some(
        (lun) => !host.reaches(lun) && strangers(pool, host).some((other) => other.reaches(lun)),
      ),
  },
  'it had lost a majority that had lost the storage': {
    seconds: 8,
    holds(pool, host) {
      const sides = Map.groupBy(strangers(pool, host), ({ id }) => pool.corosync.sideOf(id));
      const majority = [...sides.values()].find((side) => side.length * 2 > pool.hosts.length) ?? [];
      return majority.some((other) => pool.luns.some((lun) => !other.reaches(lun)));
    },
  },
  'it had neither the heartbeat SR nor a majority for T': {
    seconds: ({ shape }) => (shape.haTimeout ?? 0) / 1000 - 5,
    holds: (pool, host) =>
      pool.hasHa && pool.luns.slice(0, 1).some((lun) => !host.reaches(lun)) && !hearsAll(pool, host),
  },
  'it had lost a LUN for more than 100 s, and the majority in that time': {
    seconds: 101,
    holds: (pool, host) => pool.luns.some((lun) => !host.reaches(lun)),
    needs: (pool, host) => !hearsAll(pool, host) || pool.clock.now - host.minorityAt < 130_000,
  },
  'a gap had lasted for more than 100 s': {
    seconds: 105,
    holds: (pool, host) => strangers(pool, host).length > 0 || !hearsAll(pool, host),
    needs: isInMinority,
  },
  'a host had started or died during a split': {
    seconds: 1,
    holds: (pool, host) => isInMinority(pool, host) && pool.hosts.some(({ isSettled }) => !isSettled),
  },
  'a host had an older version during a split': {
    seconds: 1,
    holds: (pool, host) => isInMinority(pool, host) && pool.hosts.some(({ outlivesGap }) => !outlivesGap),
  },
} satisfies Readonly<Record<string, Condition>>;

export type Excuse =
  | keyof typeof conditions
  | 'its dlm_controld had died'
  | 'a host with an older version had returned from a freeze'
  | 'a path had led to another LUN'
  | 'it wrote after its replay, to an array that had broken its promise to keep registrations'
  | 'its flush was refused after a freeze'
  | 'its flush was delayed on a path that failed';

export class Excuses {
  /** How often each excuse was needed. */
  readonly used = new Map<Excuse, number>();
  readonly #pool: Pool;
  /** By {@link SimulatedHost.life}. */
  readonly #granted = new Map<string, Excuse>();
  readonly #seconds = new Map<string, number>();

  constructor(pool: Pool) {
    this.#pool = pool;
  }

  async follow(): Promise<void> {
    const pool = this.#pool;
    for (; ; await pool.clock.sleep(1_000)) {
      for (const host of pool.hosts.filter(({ isAlive, life }) => isAlive && !this.#granted.has(life))) {
        for (const [excuse, { seconds, holds, needs }] of Object.entries<Condition>(conditions)) {
          const key = host.life + excuse;
          const lasted = holds(pool, host) ? (this.#seconds.get(key) ?? 0) + 1 : 0;
          this.#seconds.set(key, lasted);
          const hasLasted = lasted > 0 && lasted >= (typeof seconds === 'number' ? seconds : seconds(pool));
          if (hasLasted && needs?.(pool, host) !== false) this.grant(host, excuse as Excuse);
        }
      }
    }
  }

  grant({ life }: SimulatedHost, excuse: Excuse): void {
    if (!this.#granted.has(life)) this.#granted.set(life, excuse);
  }

  has({ life }: SimulatedHost): boolean {
    return this.#granted.has(life);
  }

  /** Counts the excuse of a host. Answers whether it has one. */
  use({ life }: SimulatedHost): boolean {
    const excuse = this.#granted.get(life);
    if (excuse !== undefined) this.count(excuse);
    return excuse !== undefined;
  }

  count(excuse: Excuse): void {
    this.used.set(excuse, (this.used.get(excuse) ?? 0) + 1);
  }
}

function others({ hosts }: Pool, host: SimulatedHost): readonly SimulatedHost[] {
  return hosts.filter((other) => other !== host && other.isAlive);
}

/** The running hosts that a host cannot hear. */
function strangers(pool: Pool, host: SimulatedHost): readonly SimulatedHost[] {
  return others(pool, host).filter(({ id }) => pool.corosync.sideOf(id) !== pool.corosync.sideOf(host.id));
}

/** corosync passes no message while it waits for a member. */
function hearsAll({ corosync }: Pool, { id }: SimulatedHost): boolean {
  const node = corosync.nodeOf(id);
  return node !== undefined && corosync.isRunning(node) && corosync.votes.isQuorate(node);
}

function isInMinority(pool: Pool, host: SimulatedHost): boolean {
  const apart = strangers(pool, host).length;
  const together = others(pool, host).filter(({ isSettled }) => isSettled).length + 1 - apart;
  return apart > 0 && together <= apart;
}
