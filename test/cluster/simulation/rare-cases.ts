/** Orders of faults that random pools seldom meet. Each needs one rule of the monitor that no other case needs. */
import { FakeLun } from '../fake-lun.ts';
import { type Case, happen, shuffled, shutDown } from './cases.ts';
import { split } from './events.ts';
import type { SimulatedHost } from './host.ts';
import type { Pool } from './pool.ts';
import type { SimulatedLun, SimulatedPath } from './storage.ts';

const resetsOne = { mayReset: () => 1 };

/** Cuts both networks of a host. Returns the repair of each. */
function isolate(pool: Pool, victim = shuffled(pool)[0] as SimulatedHost) {
  const paths = [...victim.paths.values()].flat();
  for (const path of paths) path.state = 'silent';
  return {
    repairNetwork: split(pool, (host) => Number(host === victim)),
    repairStorage(): void {
      for (const path of paths) path.state = 'well';
    },
  };
}

/** @param isRunFull whether the host cannot write to /run for the first 30 s. */
function isolateWithoutLease(
  meanwhile: (victim: SimulatedHost | undefined) => void,
  isRunFull = false,
): Case {
  return {
    ...resetsOne,
    applies: ({ haTimeout }) => haTimeout !== undefined,
    async run(pool) {
      const victim = pool.hosts.find(({ toolstack }) => toolstack?.isCoordinator === false);
      if (victim?.toolstack !== undefined) victim.toolstack.isDisabled = true;
      await pool.clock.run(10_000);
      const { repairNetwork, repairStorage } = isolate(pool, victim);
      for (const host of pool.hosts) host.hasRoomForNotes = !isRunFull;
      await pool.clock.run(30_000);
      for (const host of pool.hosts) host.hasRoomForNotes = true;
      await pool.clock.run(60_000);
      meanwhile(victim);
      await pool.clock.run(150_000);
      repairNetwork();
      repairStorage();
    },
  };
}

function upgrade(host: SimulatedHost): void {
  Object.assign(host, { isUpgraded: true }).startMonitor();
}

/** @param early the number of hosts that are upgraded before the first one is cut off. */
function upgradeInSplit(early: number): Case {
  return {
    ...resetsOne,
    shape: { isUpgrading: true },
    applies: ({ hosts, haTimeout }) => hosts > 2 && haTimeout === undefined,
    async run(pool) {
      pool.hosts.slice(0, early).forEach(upgrade);
      await pool.clock.run(10_000);
      const end = split(pool, ({ id }) => Number(id === 1));
      await pool.clock.run(1_000);
      pool.hosts.slice(early).forEach(upgrade);
      await pool.clock.run(200_000);
      end();
    },
  };
}

/** Hosts that had left boot on the side of a host without storage. Together they are a majority, while the other side fences that host. */
function bootBesideLostHost(afterBoot: (victim: SimulatedHost) => void): Case {
  return {
    ...resetsOne,
    applies: ({ hosts, haTimeout }) => hosts > 2 && haTimeout !== undefined,
    async run(pool) {
      const [victim, , ...off] = shuffled(pool) as [SimulatedHost, SimulatedHost, ...SimulatedHost[]];
      for (const host of off) await shutDown(pool, host);
      const end = split(pool, (host) => Number(host === victim || off.includes(host)));
      const paths = [...victim.paths.values()].flat();
      for (const path of paths) path.state = 'silent';
      await pool.clock.run(25_000);
      for (const host of off) host.start();
      await pool.clock.run(10_000);
      afterBoot(victim);
      await pool.clock.run(190_000);
      for (const path of paths) path.state = 'well';
      end();
    },
  };
}

/** @param meanwhile gets the lost host, before it reaches the array again. */
function restartInMerge(meanwhile: (victim: SimulatedHost) => void): Case {
  return {
    ...resetsOne,
    applies: ({ hosts, haTimeout }) => hosts > 2 && haTimeout === undefined,
    async run(pool) {
      const victim = pool.hosts.at(-1) as SimulatedHost;
      const restarted = pool.hosts.slice(0, (pool.hosts.length - 1) >> 1);
      const setPaths = (hosts: readonly SimulatedHost[], state: SimulatedPath['state']): void => {
        for (const path of hosts.flatMap((host) => [...host.paths.values()].flat())) path.state = state;
      };
      const end = split(pool, (host) => Number(host === victim));
      setPaths(pool.hosts, 'silent');
      await pool.clock.run(25_000);
      end();
      await pool.clock.run(10_000);
      for (const host of restarted) host.end(5_000);
      await pool.clock.run(5_000);
      setPaths(restarted, 'silent');
      meanwhile(victim);
      await pool.clock.run(5_000);
      setPaths([victim], 'well');
      await pool.clock.run(10_000);
      setPaths(pool.hosts.slice(restarted.length), 'well');
      await pool.clock.run(90_000);
      setPaths(restarted, 'well');
    },
  };
}

export const rareCases: Readonly<Record<string, Case>> = {
  'a fenced host gets the network back before the storage': {
    ...resetsOne,
    applies: ({ haTimeout }) => haTimeout === undefined,
    async run(pool) {
      const { repairNetwork, repairStorage } = isolate(pool);
      await pool.clock.run(60_000);
      repairNetwork();
      await pool.clock.run(30_000);
      repairStorage();
    },
  },
  'a fenced host gets a slow storage back before the network': {
    ...resetsOne,
    applies: ({ haTimeout }) => haTimeout === undefined,
    async run(pool) {
      const { repairNetwork, repairStorage } = isolate(pool);
      await pool.clock.run(60_000);
      for (const { weather } of pool.luns) weather.slowness = 12_000;
      repairStorage();
      await pool.clock.run(20_000);
      for (const { weather } of pool.luns) weather.slowness = 0;
      await pool.clock.run(20_000);
      repairNetwork();
    },
  },
  'a fenced host continues after a freeze while an array without APTPL restarts': {
    ...resetsOne,
    applies: ({ haTimeout }) => haTimeout === undefined,
    shape: { lacksAptpl: true },
    async run(pool) {
      const [victim] = shuffled(pool) as [SimulatedHost];
      victim.freeze();
      // Just before its watchdog resets it.
      await pool.clock.run(27_900);
      for (const { lun } of pool.luns) lun.losePower();
      victim.thaw();
      await pool.clock.run(30_000);
    },
  },
  'the registration of a frozen host reaches the LUN after its fence': {
    ...resetsOne,
    applies: ({ haTimeout }) => haTimeout === undefined,
    run: (pool) => happen(pool, 'a host freezes, and its registration reaches the LUN after its fence', 60),
  },
  'a write of a dead host stays in the queue of the array until after its fence': {
    applies: ({ haTimeout }) => haTimeout === undefined,
    async run(pool) {
      const [[victim], [{ id }]] = [shuffled(pool) as [SimulatedHost], pool.luns as [SimulatedLun]];
      victim.guests.get(id)?.writeSlowly(victim.paths.get(id)?.[0] as SimulatedPath, 45_000);
      victim.end(90_000);
      await pool.clock.run(60_000);
    },
  },
  'a host without a lease loses both networks for long': isolateWithoutLease(() => {}),
  'the monitor of a host without a lease restarts without both networks': isolateWithoutLease((victim) =>
    victim?.startMonitor(),
  ),
  'a host without a lease loses both networks while /run is full, and its monitor restarts':
    isolateWithoutLease((victim) => victim?.startMonitor(), true),
  'the monitors restart while the switch of both networks does': {
    applies: ({ haTimeout }) => haTimeout === 60_000,
    async run(pool) {
      const gap = happen(pool, 'the switch of both networks restarts', 45);
      pool.clock.after(5_000, () => {
        for (const host of pool.hosts) host.startMonitor();
      });
      await gap;
    },
  },
  'the monitor of an isolated host restarts again and again': {
    ...resetsOne,
    applies: ({ haTimeout }) => haTimeout !== undefined,
    async run(pool) {
      const [victim] = shuffled(pool) as [SimulatedHost];
      const { life } = victim;
      const { repairNetwork, repairStorage } = isolate(pool, victim);
      for (let round = 0; round < 15; round++) {
        await pool.clock.run(10_000);
        if (victim.isAlive && victim.life === life) victim.startMonitor();
      }
      repairNetwork();
      repairStorage();
    },
  },
  "a LUN's mapping is repaired while the monitor restarts": {
    ...resetsOne,
    async run(pool) {
      const [victim] = shuffled(pool) as [SimulatedHost];
      const [{ life }, [path]] = [victim, [...victim.paths.values()].flat() as [SimulatedPath]];
      const { target } = path;
      path.target = new FakeLun('foreign');
      pool.excuses.grant(victim, 'a path had led to another LUN');
      await pool.clock.run(5_000);
      path.target = target;
      victim.startMonitor();
      await pool.clock.run(5_000);
      if (victim.isAlive && victim.life === life)
        pool.fault(`host${victim.id} keeps the cache of another LUN`);
    },
  },
  'hosts split and meet again while their monitors restart': {
    ...resetsOne,
    applies: ({ haTimeout }) => haTimeout === undefined,
    async run(pool) {
      for (const host of pool.hosts) host.stopMonitor();
      const end = split(pool, ({ id }) => Number(id === pool.hosts.length));
      await pool.clock.run(125_000);
      end();
      await pool.clock.run(5_000);
      for (const host of pool.hosts) host.startMonitor();
    },
  },
  'a host that is cut off freezes for a moment while the array restarts': {
    ...resetsOne,
    applies: ({ hosts, haTimeout }) => hosts > 2 && haTimeout === undefined,
    async run(pool) {
      const [victim, other] = [pool.hosts[0], pool.hosts.at(-1)] as [SimulatedHost, SimulatedHost];
      const end = split(pool, (host) => Number(host === victim));
      await pool.clock.run(4_000);
      const paths = pool.hosts.flatMap((host) => [...host.paths.values()].flat());
      for (const path of paths) path.state = 'silent';
      await pool.clock.run(24_000);
      victim.freeze();
      await pool.clock.run(5_000);
      victim.thaw({ hasToken: true });
      // The victim then finds only one of the other hosts on the LUN.
      for (const host of [victim, other])
        for (const path of [...host.paths.values()].flat()) path.state = 'well';
      await pool.clock.run(10_000);
      for (const path of paths) path.state = 'well';
      await pool.clock.run(60_000);
      end();
    },
  },
  'beside a dead host, another one loses a path, its registration and then the storage': {
    shape: { haTimeout: 15_000 },
    applies: ({ hosts }) => hosts > 2,
    async run(pool) {
      const [dead, victim] = shuffled(pool) as [SimulatedHost, SimulatedHost];
      const [first, second] = [...victim.paths.values()].flat() as [SimulatedPath, SimulatedPath];
      dead.end(120_000);
      first.state = 'silent';
      for (const { lun } of pool.luns) lun.forget();
      await pool.clock.run(7_900);
      second.state = 'silent';
      await pool.clock.run(9_000);
      first.state = 'well';
      second.state = 'well';
    },
  },
  'a host continues after a freeze, just before restarted monitors fence it': {
    ...resetsOne,
    applies: ({ haTimeout }) => haTimeout === undefined,
    async run(pool) {
      const [victim, ...others] = pool.hosts as [SimulatedHost, ...SimulatedHost[]];
      for (const host of others) host.stopMonitor();
      victim.freeze();
      await pool.clock.run(115_000);
      for (const host of others) host.startMonitor();
      await pool.clock.run(15_000);
      victim.thaw();
      await pool.clock.run(60_000);
    },
  },
  'the lowest host gets both networks back after the others have given up on it': {
    ...resetsOne,
    shape: { luns: 2 },
    applies: ({ haTimeout }) => haTimeout === undefined,
    async run(pool) {
      const { repairNetwork, repairStorage } = isolate(pool, pool.hosts[0]);
      const { weather } = pool.luns[1] as SimulatedLun;
      await pool.clock.run(10_000);
      // One of two hosts fences only while it reaches all its LUNs.
      weather.isSilent = true;
      await pool.clock.run(16_000);
      repairStorage();
      await pool.clock.run(4_000);
      repairNetwork();
      weather.isSilent = false;
      await pool.clock.run(60_000);
    },
  },
  'all hosts lose both networks for longer than corosync waits, and get the storage back': {
    mayReset: (hosts) => hosts - 1,
    applies: ({ haTimeout }) => haTimeout === undefined,
    async run(pool) {
      const paths = pool.hosts.flatMap((host) => [...host.paths.values()].flat());
      const end = split(pool, ({ id }) => id);
      for (const path of paths) path.state = 'silent';
      await pool.clock.run(140_000);
      for (const path of paths) path.state = 'well';
      await pool.clock.run(30_000);
      if (pool.resets.length < pool.hosts.length - 1) pool.fault('the hosts still wait for each other');
      end();
    },
  },
  'the monitor of a fenced host restarts, and its network returns before its storage': {
    ...resetsOne,
    applies: ({ haTimeout }) => haTimeout === undefined,
    async run(pool) {
      const [victim] = shuffled(pool) as [SimulatedHost];
      const { repairNetwork, repairStorage } = isolate(pool, victim);
      await pool.clock.run(15_000);
      victim.startMonitor();
      await pool.clock.run(45_000);
      repairNetwork();
      await pool.clock.run(30_000);
      repairStorage();
    },
  },
  'a lost host returns with a new monitor while the array is away, and reaches it first': {
    ...resetsOne,
    applies: ({ hosts, haTimeout }) => hosts > 2 && haTimeout === undefined,
    async run(pool) {
      const [victim] = pool.hosts as [SimulatedHost];
      const paths = pool.hosts.flatMap((host) => [...host.paths.values()].flat());
      const { repairNetwork, repairStorage } = isolate(pool, victim);
      await pool.clock.run(10_000);
      for (const path of paths) path.state = 'silent';
      await pool.clock.run(30_000);
      repairNetwork();
      await pool.clock.run(20_000);
      victim.startMonitor();
      await pool.clock.run(40_000);
      repairStorage();
      // One host returns early. So only one slot tells of the split at first.
      for (const hosts of [pool.hosts.slice(-1), pool.hosts]) {
        await pool.clock.run(8_000);
        for (const path of hosts.flatMap((host) => [...host.paths.values()].flat())) path.state = 'well';
      }
      await pool.clock.run(30_000);
    },
  },
  'the array is away for a moment while one host has lost the network': {
    applies: ({ hosts }) => hosts > 2,
    async run(pool) {
      const [victim] = shuffled(pool);
      const end = split(pool, (host) => Number(host === victim));
      await pool.clock.run(40_000);
      for (const { weather } of pool.luns) weather.isSilent = true;
      await pool.clock.run(15_000);
      for (const { weather } of pool.luns) weather.isSilent = false;
      await pool.clock.run(30_000);
      end();
    },
  },
  'a majority without storage meets a host again that it had lost': {
    ...resetsOne,
    applies: ({ hosts, haTimeout }) => hosts > 2 && haTimeout === undefined,
    async run(pool) {
      const [victim, ...others] = shuffled(pool) as [SimulatedHost, ...SimulatedHost[]];
      const paths = others.flatMap((host) => [...host.paths.values()].flat());
      const end = split(pool, (host) => Number(host === victim));
      for (const path of paths) path.state = 'silent';
      await pool.clock.run(50_000);
      end();
      await pool.clock.run(30_000);
      for (const path of paths) path.state = 'well';
      await pool.clock.run(30_000);
    },
  },
  'hosts restart while a majority meets a lost host again, which reaches the array first': restartInMerge(
    () => {},
  ),
  'hosts restart while a majority meets a lost host again, which has a new monitor': restartInMerge(
    (victim) => victim.startMonitor(),
  ),
  'a restarted host without SRs makes a majority that loses the storage and the others': {
    mayReset: (hosts) => (hosts - 1) >> 1,
    applies: ({ hosts, haTimeout }) => hosts > 2 && haTimeout !== undefined,
    async run(pool) {
      const majority = shuffled(pool).slice(0, (pool.hosts.length >> 1) + 1);
      const [restarted] = majority as [SimulatedHost];
      const paths = () => majority.flatMap((host) => [...host.paths.values()].flat());
      restarted.end(5_000);
      await pool.clock.run(5_000);
      for (const path of [...restarted.paths.values()].flat()) path.state = 'silent';
      await pool.clock.run(30_000);
      const end = split(pool, (host) => Number(majority.includes(host)));
      for (const path of paths()) path.state = 'silent';
      await pool.clock.run(300_000);
      for (const path of paths()) path.state = 'well';
      await pool.clock.run(30_000);
      end();
    },
  },
  'hosts that had left boot beside a host that has lost both networks': bootBesideLostHost(() => {}),
  'a monitor restarts without both networks, and hosts that had left boot beside it': bootBesideLostHost(
    (victim) => victim.startMonitor(),
  ),
  'hosts are upgraded, one of them at the end of its freeze': {
    ...resetsOne,
    shape: { isUpgrading: true },
    applies: ({ hosts, haTimeout }) => hosts > 2 && haTimeout === undefined,
    async run(pool) {
      const [victim] = pool.hosts as [SimulatedHost];
      victim.freeze();
      await pool.clock.run(10_000);
      pool.hosts.forEach(upgrade);
      while (pool.corosync.nodeOf(2)?.ring.some(({ id }) => id === victim.id)) await pool.clock.run(50);
      // Before the others have fenced it.
      await pool.clock.run(1_750);
      victim.thaw({ hasToken: true });
      await pool.clock.run(60_000);
    },
  },
  'all hosts are upgraded during the freeze of the first one': {
    ...resetsOne,
    shape: { isUpgrading: true },
    applies: ({ haTimeout }) => haTimeout === undefined,
    async run(pool) {
      const [victim, ...others] = pool.hosts as [SimulatedHost, ...SimulatedHost[]];
      victim.freeze();
      await pool.clock.run(500);
      others.forEach(upgrade);
      await pool.clock.run(23_500);
      victim.thaw();
      upgrade(victim);
      await pool.clock.run(60_000);
    },
  },
  'the larger side of a long split hears a host of the other side for a moment': {
    mayReset: (hosts) => (hosts - 1) >> 1,
    applies: ({ hosts, haTimeout }) => hosts > 2 && haTimeout === undefined,
    async run(pool) {
      const smaller = pool.hosts.slice(0, (pool.hosts.length - 1) >> 1);
      const end = split(pool, (host) => Number(smaller.includes(host)));
      await pool.clock.run(60_000);
      pool.corosync.move(1, 0);
      await pool.clock.run(5_000);
      pool.corosync.move(1, 1);
      await pool.clock.run(240_000);
      end();
    },
  },
  'hosts are upgraded while one is cut off': upgradeInSplit(0),
  'an upgraded host is cut off while the others are upgraded': upgradeInSplit(1),
};
