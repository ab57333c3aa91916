/** The events of an ordinary server room, each with what must hold. Every case begins and ends with a healthy pool. */
import { type Event, plan, split } from './events.ts';
import type { SimulatedHost } from './host.ts';
import type { Pool, Shape } from './pool.ts';
import type { SimulatedLun, SimulatedPath } from './storage.ts';

const never = Number.POSITIVE_INFINITY;
/** Milliseconds in which a pool must be healthy again, with nothing typed. */
const recovery = 420_000;
const withoutHa = ({ haTimeout }: Shape): boolean => haTimeout === undefined;

export interface Case {
  /** The pools to which it applies. */
  readonly applies?: (shape: Shape) => boolean;
  readonly shape?: Partial<Shape>;
  /** The most hosts that may be reset. */
  readonly mayReset?: (hosts: number) => number;
  run(pool: Pool): Promise<void>;
}

export async function happen(pool: Pool, kind: Event['kind'], seconds: number, path = 0): Promise<void> {
  plan(pool, { kind, at: 0, lasts: seconds, host: pool.random.below(60), lun: 0, path });
  await pool.clock.run((seconds + 30) * 1000);
}

/** A gap of each of these lengths, one after the other. */
function gaps(kind: Event['kind'], lengths: (shape: Shape) => readonly number[]): Case {
  return {
    async run(pool) {
      for (const seconds of lengths(pool.shape)) {
        await happen(pool, kind, seconds);
        await pool.settle(recovery);
      }
    },
  };
}

/** A coordinator must call a host dead within the time that docs/high-availability.md gives for T = 15, and one second. */
function deathWithin(seconds: number, victimIsCoordinator: boolean): Case {
  return {
    shape: { haTimeout: 15_000, isAllStorageFenced: true },
    async run(pool) {
      await pool.clock.run(pool.random.below(10_000));
      const victim = shuffled(pool).find(({ toolstack }) => toolstack?.isCoordinator === victimIsCoordinator);
      if (victim === undefined) pool.fault('no host has the role that is to die');
      victim?.end(never);
      await pool.clock.run(seconds * 1000);
      const toolstack = findCoordinator(pool)?.toolstack;
      if (toolstack === undefined || toolstack.lack !== undefined)
        pool.fault(`no coordinator calls it dead after ${seconds} s`);
    },
  };
}

/** A fault of the storage that costs its host. */
function resetsHost(kind: Event['kind'], seconds: number, path = 0): Case {
  return { applies: withoutHa, mayReset: () => 1, run: (pool) => happen(pool, kind, seconds, path) };
}

/** A host restarts, and one of its paths cannot be registered until a repair. */
function restartWithBadPath(
  attaches: boolean,
  spoil: (lun: SimulatedLun, path: SimulatedPath) => () => void,
): Case {
  return {
    applies: withoutHa,
    async run(pool) {
      const [[host], [lun]] = [shuffled(pool) as [SimulatedHost], pool.luns as [SimulatedLun]];
      await shutDown(pool, host);
      host.start();
      const repair = spoil(lun, host.paths.get(lun.id)?.[0] as SimulatedPath);
      await pool.clock.run(60_000);
      if (host.uses(lun) !== attaches)
        pool.fault(`host${host.id} has ${attaches ? 'not ' : ''}attached the SR`);
      repair();
    },
  };
}

export function shuffled({ hosts, random }: Pool): readonly SimulatedHost[] {
  const keyed = hosts.map((host) => ({ host, key: random.below(1000) }));
  return keyed.sort((a, b) => a.key - b.key).map(({ host }) => host);
}

function findCoordinator({ hosts }: Pool): SimulatedHost | undefined {
  return hosts.find(({ toolstack }) => toolstack?.isCoordinator);
}

export async function shutDown(pool: Pool, host: SimulatedHost): Promise<void> {
  void host.shutDown(never);
  for (let seconds = 0; host.isAlive && seconds < 60; seconds++) await pool.clock.run(1_000);
  if (host.isAlive) pool.fault(`host${host.id} cannot shut down`);
  await pool.settle(30_000);
}

async function startInTurn(pool: Pool, hosts: readonly SimulatedHost[], seconds: number): Promise<void> {
  for (const host of hosts) {
    host.start();
    await pool.clock.run(seconds * 1000);
  }
}

async function cutPower(pool: Pool): Promise<void> {
  for (const host of pool.hosts) host.end(never);
  for (const { lun } of pool.luns) lun.losePower();
  await pool.clock.run(60_000);
}

export const cases: Readonly<Record<string, Case>> = {
  'the cluster switch restarts': gaps('all hosts lose the network', () => [15, 30, 100]),
  'the only network comes and goes for minutes': {
    async run(pool) {
      for (let round = 0; round < 10; round++) {
        const end = split(pool, ({ id }) => id);
        await pool.clock.run(25_000);
        end();
        await pool.clock.run(10_000);
      }
    },
  },
  'one host loses the cluster network': gaps('a host loses the network', () => [15, 30, 100]),
  'the switch of both networks restarts': gaps('the switch of both networks restarts', ({ haTimeout }) =>
    haTimeout === undefined ? [15, 30, 100] : [15, haTimeout / 1000 - 5],
  ),
  'a host dies': {
    async run(pool) {
      const [victim] = shuffled(pool) as [SimulatedHost];
      const { life } = victim;
      victim.end(never);
      await pool.clock.run(33_000);
      if (!pool.luns.every(({ replayed }) => replayed.has(life)))
        pool.fault('its locks are not free after 33 s');
    },
  },
  'a member dies, with T = 15': deathWithin(35, false),
  'the coordinator dies, with T = 15': deathWithin(57, true),
  'a host loses the storage for long': resetsHost('a host loses the storage', 200),
  'a host restarts, and a port of the array lacks the LUN': restartWithBadPath(true, (_, path) => {
    path.state = 'none';
    return () => Object.assign(path, { state: 'well' });
  }),
  'the path in use leads to the LUN of another SR': {
    shape: { luns: 2 },
    applies: withoutHa,
    mayReset: () => 1,
    async run(pool) {
      const [[host], [own, other]] = [
        shuffled(pool) as [SimulatedHost],
        pool.luns as [SimulatedLun, SimulatedLun],
      ];
      const [path] = host.paths.get(own.id) as [SimulatedPath];
      pool.events += 1;
      pool.excuses.grant(host, 'a path had led to another LUN');
      path.target = other.lun;
      await pool.clock.run(20_000);
      path.target = own.lun;
      await pool.clock.run(30_000);
    },
  },
  'the second path leads to another LUN': resetsHost(
    "the array gives the number of a host's LUN to another LUN",
    20,
    1,
  ),
  'a host restarts, and the LUN has room for only one of its paths': restartWithBadPath(false, ({ lun }) => {
    lun.room = lun.keys.size + 1;
    return () => Object.assign(lun, { room: never });
  }),
  'a host restarts, and one of its paths is silent': restartWithBadPath(false, (_, path) => {
    path.state = 'silent';
    return () => Object.assign(path, { state: 'well' });
  }),
  'power returns, and hosts boot minutes apart': {
    async run(pool) {
      await cutPower(pool);
      await startInTurn(pool, shuffled(pool), pool.hosts.length > 5 ? 20 : 150);
    },
  },
  'power returns, and one host stays off': {
    applies: ({ hosts }) => hosts > 2,
    async run(pool) {
      await cutPower(pool);
      await startInTurn(pool, shuffled(pool).slice(1), 10);
    },
  },
  'one host is off, and a second one reboots': {
    applies: ({ hosts }) => hosts > 2,
    async run(pool) {
      const [first, second] = shuffled(pool) as [SimulatedHost, SimulatedHost];
      await shutDown(pool, first);
      await shutDown(pool, second);
      second.start();
    },
  },
  'all hosts shut down in turn, and start in another order': {
    async run(pool) {
      for (const host of shuffled(pool)) await shutDown(pool, host);
      await startInTurn(pool, shuffled(pool), 20);
    },
  },
  'two racks lose each other for long': {
    mayReset: (hosts) => hosts >> 1,
    async run(pool) {
      const rack = shuffled(pool).slice(0, pool.hosts.length >> 1);
      const end = split(pool, (host) => Number(rack.includes(host)));
      await pool.clock.run(400_000);
      const running = pool.hosts.filter(
        ({ life, lack }) => life.endsWith('.1') && lack?.startsWith('calls') !== false,
      );
      if (running.length * 2 < pool.hosts.length) pool.fault(`only ${running.length} hosts run on`);
      end();
    },
  },
  'the coordinator loses power during its shutdown': {
    applies: ({ haTimeout }) => haTimeout !== undefined,
    async run(pool) {
      const host = findCoordinator(pool);
      void host?.toolstack?.shutDown().then(() => host.end(never));
      await pool.clock.run(30_000);
    },
  },
  'the coordinator loses only its management network': {
    applies: ({ haTimeout }) => haTimeout !== undefined,
    async run(pool) {
      const host = findCoordinator(pool) as SimulatedHost;
      host.hasManagement = false;
      await pool.clock.run(150_000);
      const now = findCoordinator(pool);
      // Two hosts cannot tell which cable is cut.
      if (now === undefined || (now === host) !== pool.isPair)
        pool.fault(`the role has gone from host${host.id} to host${now?.id}`);
      host.hasManagement = true;
    },
  },
  "the management switch restarts, and the coordinator's port returns last": {
    applies: ({ haTimeout }) => haTimeout !== undefined,
    async run(pool) {
      const last = findCoordinator(pool) as SimulatedHost;
      for (const host of pool.hosts) host.hasManagement = false;
      await pool.clock.run(200_000);
      for (const host of pool.hosts) host.hasManagement = host !== last;
      await pool.clock.run(55_000);
      last.hasManagement = true;
      await pool.clock.run(70_000);
      if (findCoordinator(pool) !== last) pool.fault(`host${last.id} has lost its role`);
    },
  },
  'the last host runs alone while the others boot behind a broken network': {
    shape: { luns: 2 },
    async run(pool) {
      for (const { lun } of pool.luns) lun.hasAptpl = false;
      const [last, ...others] = shuffled(pool) as [SimulatedHost, ...SimulatedHost[]];
      for (const host of others) await shutDown(pool, host);
      const end = split(pool, (host) => Number(host === last));
      await startInTurn(pool, others, 5);
      for (let round = 0; round < 6; round++) {
        await pool.clock.run(40_000 + pool.random.below(10_000));
        for (const { lun } of pool.luns) lun.forget();
      }
      if (others.some((host) => pool.luns.some((lun) => host.uses(lun))))
        pool.fault('both parts have mounted an SR');
      end();
    },
  },
};

export async function runCase(pool: Pool, { run, mayReset }: Case): Promise<void> {
  await run(pool);
  await pool.settle(recovery);
  if (pool.resets.length > (mayReset?.(pool.hosts.length) ?? 0))
    pool.fault(`${pool.resets.length} hosts were reset`);
}
