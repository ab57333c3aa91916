/** Random faults of a simulated pool. */
import { FakeLun } from '../fake-lun.ts';
import { token } from './corosync.ts';
import { bootTime, type SimulatedHost } from './host.ts';
import { storageTimeout } from './kernel.ts';
import type { Pool } from './pool.ts';

/** Seconds in which faults begin. */
const period = 60;
/** Upper limits for the seconds that a fault lasts. */
const durations = [15, 15, 40, 40, 100, 100, 200, 300];
/** Milliseconds; long enough for high availability to call a host dead. */
const longOutage = 90_000;
/** Milliseconds until a lost host is fenced, and until the monitors have checked each LUN. */
const fenceTime = 30_000;
const checkTime = 4_000;
/** Milliseconds; the login timeout of open-iscsi. */
const reconnectTime = 15_000;

export interface Event {
  readonly at: number;
  readonly lasts: number;
  readonly kind: keyof typeof kinds;
  /** Indexes of a host, a LUN and a path, modulo their numbers. */
  readonly host: number;
  readonly lun: number;
  readonly path: number;
}

/** Starts a fault. Returns a function that ends it. */
type Happening = (pool: Pool, event: Event) => (() => void) | undefined;

const kinds = {
  'a host freezes': freeze,
  'a host freezes, and its registration reaches the LUN after its fence': (pool, event) => {
    const [host, { id, lun, replayed }] = [hostOf(pool, event), lunOf(pool, event)];
    const [life, registration = ''] = [host.life, host.paths.get(id)?.[0]?.registration];
    const end = freeze(pool, event);
    if (end === undefined || event.lasts * 1000 <= fenceTime + checkTime) return end;
    pool.clock.after(fenceTime, () => {
      if (!replayed.has(life) || pool.events > 1) return;
      lun.keys.set(registration, pool.keyOf(host.id));
      pool.clock.after(checkTime, () => {
        if (lun.keys.delete(registration) && pool.events === 1)
          pool.fault(`host${host.id} stays registered on ${id}`);
      });
    });
    return end;
  },
  'a host loses power': (pool, event) => void hostOf(pool, event).end(),
  'a host loses power for long': (pool, event) =>
    void hostOf(pool, event).end(longOutage + event.lasts * 1000),
  'a host shuts down for a while': (pool, event) =>
    void hostOf(pool, event).shutDown(bootTime + event.lasts * 1000),
  'all hosts lose power, and return at different times': ({ hosts, luns, random }, event) => {
    for (const host of hosts) host.end(bootTime + random.below(event.lasts * 1000));
    if (event.path === 0) for (const { lun } of luns) lun.losePower();
    return undefined;
  },
  'a host loses the network and the storage': isolate,
  'a host loses the network, and the others the storage': (pool, event): (() => void) =>
    endAll(
      pool.hosts.map((host, index) =>
        (host === hostOf(pool, event) ? cutNetwork : cutStorage)(pool, { ...event, host: index }),
      ),
    ),
  'an admin disables high availability on a host, which is isolated before or after': (pool, event) => {
    const { toolstack } = hostOf(pool, event);
    if (toolstack?.runsVms === true) toolstack.isDisabled = true;
    let end = pool.clock.after(event.path * 5_000, () => {
      end = isolate(pool, event);
    });
    return () => end();
  },
  'a host loses the network': cutNetwork,
  'a host loses the network, and LUNs forget their registrations when that is noticed': (pool, event) => {
    const forget = (): void => {
      for (const { lun } of event.path === 0 ? pool.luns : [lunOf(pool, event)]) lun.losePower();
    };
    return endAll([
      cutNetwork(pool, event),
      pool.clock.after(Math.min(event.lasts * 1000, 12 * token + event.host * 100), forget),
    ]);
  },
  'all hosts lose the network': (pool) => split(pool, ({ id }) => id),
  'the hosts split into two groups': (pool, event) => split(pool, ({ id }) => (event.host >> (id - 1)) & 1),
  'the switch of both networks restarts': (pool, event): (() => void) =>
    endAll(pool.hosts.map((_, host) => isolate(pool, { ...event, host }))),
  'a path fails during a write': cutPath,
  'a host dies with a controller, and a path of another host returns late': (pool, event) => {
    hostOf(pool, event).end();
    const end = cutPath(pool, { ...event, host: event.host + 1 });
    for (const { lun } of pool.luns) lun.forget();
    return end;
  },
  'a port loses the LUN': (pool, event) => {
    const path = hostOf(pool, event).paths.get(lunOf(pool, event).id)?.[event.path % 2];
    if (path === undefined || path.state !== 'well') return undefined;
    path.state = 'none';
    return () => {
      path.state = 'well';
    };
  },
  "the array gives the number of a host's LUN to another LUN": (pool, event) => {
    const [host, { id, lun }, foreign] = [hostOf(pool, event), lunOf(pool, event), new FakeLun('foreign')];
    const paths =
      host.paths.get(id)?.filter((_, index) => index === event.path || event.lasts % 3 === 0) ?? [];
    foreign.onChange = () => pool.events === 1 && pool.fault(`host${host.id} registers on another LUN`);
    for (const path of paths) path.target = foreign;
    pool.excuses.grant(host, 'a path had led to another LUN');
    const { life } = host;
    const mustNotice = host.uses(lunOf(pool, event)) && event.lasts * 1000 > checkTime;
    return () => {
      for (const path of paths) path.target = lun;
      pool.clock.after(checkTime, () => {
        if (mustNotice && pool.events === 1 && host.isAlive && host.life === life)
          pool.fault(`host${host.id} goes on with the cache of another LUN`);
      });
    };
  },
  'a host loses the storage': cutStorage,
  'the array restarts': restartArray,
  'the array restarts, and one host connects later than the others': (pool, event) => {
    const end = restartArray(pool);
    const paths = [...hostOf(pool, event).paths.values()].flat();
    return () => {
      const late = paths.filter(({ state }) => state === 'well');
      end();
      for (const path of late) path.state = 'silent';
      pool.clock.after(reconnectTime, () => {
        for (const path of late) path.state = 'well';
      });
    };
  },
  'a LUN forgets its registrations': (pool, event) => {
    lunOf(pool, event).lun.forget();
    return undefined;
  },
  'a LUN aborts commands': (pool, event) => {
    const { weather } = lunOf(pool, event);
    weather.isRough = true;
    return () => {
      weather.isRough = false;
    };
  },
  'a LUN is slow': (pool, event) => {
    const { weather } = lunOf(pool, event);
    // Linux waits for a command for longer than the monitor does.
    weather.slowness = event.path === 0 ? 2_000 : 12_000;
    return () => {
      weather.slowness = 0;
    };
  },
  'the pool of a thin array is full': (pool) => {
    for (const { lun } of pool.luns) lun.isFull = true;
    return () => {
      for (const { lun } of pool.luns) lun.isFull = false;
    };
  },
  'a LUN has room for only some paths of a host that restarts': (pool, event) => {
    const { lun } = lunOf(pool, event);
    lun.room = Math.min(lun.room, Math.max(lun.keys.size - 1, 1));
    hostOf(pool, event).end();
    return () => {
      lun.room = Number.POSITIVE_INFINITY;
    };
  },
  'messages are late': ({ corosync }, event) => {
    const { latency } = corosync;
    corosync.latency = event.path === 0 ? 100 : 750;
    return () => {
      corosync.latency = Math.min(latency, corosync.latency);
    };
  },
  'the time of day steps': ({ clock }, event) => {
    clock.step += (event.path === 0 ? -1 : 1) * 3_600_000;
    return undefined;
  },
  'dlm_controld dies': (pool, event) => {
    const host = hostOf(pool, event);
    if (!host.isAlive || !host.isSettled) return undefined;
    host.hasDlm = false;
    pool.excuses.grant(host, 'its dlm_controld had died');
    return undefined;
  },
  'a monitor restarts': restartMonitor,
} satisfies Readonly<Record<string, Happening>>;

/** A pool that is upgraded has one of these faults. The released monitor fails with several, and with faults of arrays. */
const duringUpgrade = [
  'a host freezes',
  'a host loses power',
  'a host loses the network',
  'all hosts lose the network',
  'messages are late',
] as const;

/** Starts the current monitor. */
function restartMonitor(pool: Pool, event: Event): undefined {
  const host = hostOf(pool, event);
  const { life } = host;
  host.isUpgraded = true;
  host.whenAwake(() => host.isAlive && host.life === life && host.startMonitor());
  return undefined;
}

function restartArray(pool: Pool): () => void {
  for (const { weather } of pool.luns) weather.isSilent = true;
  const began = pool.clock.now;
  return () => {
    for (const path of pool.hosts.flatMap(({ paths }) => [...paths.values()].flat())) path.noteRestart(began);
    for (const { lun, weather } of pool.luns) {
      lun.losePower();
      weather.isSilent = false;
    }
  };
}

function endAll(ends: readonly (() => void)[]): () => void {
  return () => {
    for (const end of ends) end();
  };
}

function freeze(pool: Pool, event: Event): (() => void) | undefined {
  const host = hostOf(pool, event);
  if (!host.isAlive || host.isFrozen) return undefined;
  const { life } = host;
  host.freeze();
  return () => host.life === life && host.isAlive && host.thaw();
}

function isolate(pool: Pool, event: Event): () => void {
  return endAll([cutNetwork(pool, event), cutStorage(pool, event)]);
}

function cutNetwork(pool: Pool, event: Event): () => void {
  const victim = hostOf(pool, event);
  return split(pool, (host) => (host === victim ? host.id : 0));
}

/** Moves hosts to other sides of the network. The side 0 is the usual one. */
export function split({ hosts, corosync }: Pool, sideOf: (host: SimulatedHost) => number): () => void {
  const moved = hosts.filter((host) => sideOf(host) !== 0);
  for (const host of moved) corosync.move(host.id, sideOf(host));
  return () => {
    for (const { id } of moved) corosync.move(id, 0);
  };
}

function cutPath(pool: Pool, event: Event): (() => void) | undefined {
  const [host, lun] = [hostOf(pool, event), lunOf(pool, event)];
  const path = host.paths.get(lun.id)?.[event.path % 2];
  if (path === undefined || path.state !== 'well') return undefined;
  path.state = 'silent';
  const guest = host.uses(lun) ? host.guests.get(lun.id) : undefined;
  return () => {
    path.state = 'well';
    guest?.writeLate(path);
  };
}

function cutStorage(pool: Pool, event: Event): () => void {
  const host = hostOf(pool, event);
  const paths = [...host.paths.values()].flat().filter(({ state }) => state === 'well');
  for (const path of paths) path.state = 'silent';
  const { life } = host;
  const isCalm = (): boolean => pool.events === 1 && host.isSettled;
  const cancel = pool.clock.after(storageTimeout + 30_000, () => {
    if (host.life === life && host.isAlive && isCalm() && event.kind === 'a host loses the storage')
      pool.fault(`host${host.id} keeps its locks without the storage`);
  });
  return () => {
    cancel();
    for (const path of paths) path.state = 'well';
  };
}

export function chooseEvents({ random, shape: { isUpgrading }, hosts }: Pool): readonly Event[] {
  const choose = (names: readonly Event['kind'][]): Event => ({
    at: random.below(period * 10) / 10,
    lasts: 1 + random.below(random.pick(durations) ?? 0),
    kind: random.pick(names) ?? 'a host loses power',
    host: random.below(60),
    lun: random.below(6),
    path: random.below(2),
  });
  const names = isUpgrading ? duringUpgrade : (Object.keys(kinds) as Event['kind'][]);
  const faults = Array.from({ length: isUpgrading ? 1 : 1 + random.below(4) }, () => choose(names));
  const upgrades = isUpgrading ? hosts.map((_, host) => ({ ...choose(['a monitor restarts']), host })) : [];
  return [...faults, ...upgrades].sort((one, other) => one.at - other.at);
}

export function plan(pool: Pool, event: Event): void {
  pool.clock.after(event.at * 1000, () => {
    const { kind, lasts } = event;
    pool.tell(`${kind} (${hostOf(pool, event).life}, ${lunOf(pool, event).id}) for ${lasts} s`);
    pool.events += 1;
    const happen: Happening = kinds[kind];
    const end = happen(pool, event);
    if (end === undefined) return;
    pool.clock.after(lasts * 1000, () => {
      pool.tell(`over: ${kind}`);
      end();
    });
  });
}

function hostOf({ hosts }: Pool, { host }: Event) {
  return hosts[host % hosts.length] as (typeof hosts)[number];
}

function lunOf({ luns }: Pool, { lun }: Event) {
  return luns[lun % luns.length] as (typeof luns)[number];
}
