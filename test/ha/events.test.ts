/** The events of a pool with high availability. xapi, dlm and the watchdog are fake. */
import { describe, expect, test } from 'vitest';
import { long } from '../support/long.ts';
import { eventually, type FakeXapi, startFakeHaPool } from './fake-xapi.ts';

/** Proposes all hosts at once until one has the role. */
async function elect(hosts: readonly FakeXapi[]): Promise<FakeXapi> {
  const winners = await eventually(async () => {
    const answers = await Promise.all(hosts.map((host) => host.call('ha_propose_master')));
    expect(answers).toContain('TRUE');
    return hosts.filter((_, index) => answers[index] === 'TRUE');
  });
  expect(winners).toHaveLength(1);
  return winners[0] as FakeXapi;
}

/** Asks for a fence until it succeeds, as dlm does. */
function fence({ monitor }: FakeXapi, host: number): Promise<void> {
  return eventually(async () => {
    const { name, message } = await monitor.ask({ call: 'fence', host });
    expect(name, message).toBeUndefined();
  });
}

function awaitLive(observer: FakeXapi, hosts: readonly number[]): Promise<void> {
  return eventually(async () => expect(await observer.hostsWith('liveness')).toEqual(hosts));
}

describe.concurrent('lost hosts', () => {
  test(
    'a member without network and storage is reset before it is called dead, and a disarmed one stays live',
    long,
    async () => {
      await using pool = await startFakeHaPool();
      const [one, two, three] = pool.hosts;
      await pool.enable();
      await pool.network.cut(3);
      await three.monitor.ask('lose all paths');
      await pool.network.settled([1, 2]);
      await fence(one, 3);
      await awaitLive(one, [1, 2]);
      expect(three.monitor.exitCode).toBe(9);
      await three.powerOff();
      await pool.network.heal(3);
      await three.boot();
      await three.join();
      expect(await two.hostsWith('liveness')).toEqual([1, 2, 3]);

      await two.stopHa();
      await two.powerOff();
      await eventually(async () =>
        expect((await one.monitor.ask({ call: 'ha' })).value).toMatchObject({ unproven: [2] }),
      );
      expect(await one.liveset()).toContainEqual(expect.objectContaining({ id: 2, liveness: true }));
      await eventually(async () =>
        expect((await one.monitor.ask({ call: 'confirm-off' })).name).toBeUndefined(),
      );
      expect(await three.hostsWith('liveness')).toEqual([1, 3]);
    },
  );

  test('one member replaces a lost coordinator, which returns as a member', async () => {
    await using pool = await startFakeHaPool();
    const [one, two, three] = pool.hosts;
    await pool.enable();
    await pool.network.cut(1);
    expect(await two.call('ha_propose_master')).toBe('FALSE');
    await pool.network.settled([2, 3]);
    await fence(two, 1);
    const winner = await elect([two, three]);
    expect(one.monitor.exitCode).toBe(9);
    await one.powerOff();
    await pool.network.heal(1);
    await one.boot();
    expect(await one.script('ha_start_daemon')).toMatchObject({ exitCode: 8 });
    await one.join();
    expect(await one.call('ha_propose_master')).toBe('FALSE');
    expect(await one.hostsWith('master')).toEqual([winner.number]);
  });

  test(
    'a coordinator that loses only its management network passes the role on, and keeps running',
    long,
    async () => {
      await using pool = await startFakeHaPool({ links: 2 });
      const [one, two, three] = pool.hosts;
      await pool.enable();
      await pool.network.cut(1);
      const winner = await elect([two, three]);
      expect(await one.call('ha_propose_master')).toBe('FALSE');
      expect(await one.hostsWith('master')).toEqual([winner.number]);
      expect(await winner.hostsWith('liveness')).toEqual([1, 2, 3]);
      await eventually(async () => expect(await one.shell('cat /run/xapi-starts')).toBe('start\n'));
    },
  );

  test('after a power cut of all hosts, two replace the coordinator that stays off', long, async () => {
    await using pool = await startFakeHaPool();
    const [, two, three] = pool.hosts;
    await pool.enable();
    await Promise.all(pool.hosts.map((host) => host.powerOff()));
    await Promise.all([two.boot(), three.boot()]);
    await pool.network.settled([2, 3]);
    await Promise.all([two.join(), three.join()]);
    // The missing host may only be cut off, so its lease must end first.
    expect(await two.hostsWith('liveness')).toEqual([1, 2, 3]);
    expect(await two.call('ha_propose_master')).toBe('FALSE');
    const winner = await elect([two, three]);
    expect(await winner.hostsWith('liveness')).toEqual([2, 3]);
  });

  test(
    'hosts shut down one after the other, the last one without quorum, and all boot again',
    long,
    async () => {
      await using pool = await startFakeHaPool();
      const [one, two, three] = pool.hosts;
      await pool.enable();
      await one.shutDown();
      expect(await two.liveset()).toContainEqual(
        expect.objectContaining({ id: 1, liveness: false, master: false, excluded: true }),
      );
      await elect([two]);
      await two.shutDown({ isEnabled: true });
      await pool.network.settled([3]);
      await elect([three]);
      await three.shutDown();

      // Its copy is damaged, and cannot be saved again.
      await two.shell('cd /var/lib/gfs2-iscsi-sr && rm ha.json && mkdir ha.json');
      await Promise.all(pool.hosts.map((host) => host.boot()));
      await pool.network.settled([1, 2, 3]);
      await Promise.all(pool.hosts.map((host) => host.join()));
      await elect(pool.hosts);
      expect(await two.hostsWith('liveness')).toEqual([1, 2, 3]);
      expect(await two.hostsWith('excluded')).toEqual([]);
    },
  );
});

describe.concurrent('enabling, disabling and restarts', () => {
  test('all hosts join or none, and a host that was off learns that HA was disabled', long, async () => {
    await using pool = await startFakeHaPool();
    const [one, two, three] = pool.hosts;
    expect(await one.script('ha_query_liveset')).toMatchObject({ exitCode: 14 });
    expect(await one.script('ha_set_pool_state', 'other')).toMatchObject({ exitCode: 1 });
    await pool.configure();
    await three.shell('touch /run/no-watchdog');
    const joining = two.script('ha_start_daemon');
    expect(await three.script('ha_start_daemon')).toMatchObject({
      exitCode: 4,
      stderr: expect.stringContaining('no usable watchdog'),
    });
    await one.call('ha_set_pool_state', 'invalid');
    expect(await joining).toMatchObject({ exitCode: 11 });

    await three.shell('rm /run/no-watchdog');
    await pool.enable();
    await three.powerOff();
    await pool.network.settled([1, 2]);
    await one.call('ha_set_pool_state', 'invalid');
    await one.call('ha_stop_daemon');
    for (const host of [one, two])
      expect(await host.script('ha_query_liveset')).toMatchObject({ exitCode: 14 });
    await three.boot();
    expect(await three.script('ha_start_daemon')).toMatchObject({ exitCode: 11 });
    // Without HA, a script does not wait for the monitor.
    await three.monitor.kill();
    expect(await three.script('ha_query_liveset')).toMatchObject({ exitCode: 14 });
  });

  test('scripts wait for a monitor that restarts, and the role stays', async () => {
    await using pool = await startFakeHaPool();
    const [one, two] = pool.hosts;
    await pool.enable();
    await one.monitor.kill();
    const query = one.hostsWith('master');
    expect(await two.call('ha_propose_master')).toBe('FALSE');
    await one.restartMonitor();
    expect(await query).toEqual([1]);
    // xapi restarts.
    await one.call('ha_start_daemon');
    expect(await one.call('ha_propose_master')).toBe('TRUE');
    expect(await two.hostsWith('liveness')).toEqual([1, 2, 3]);
  });

  test('a hanging xapi is restarted and loses the role, and its host is reset only if it cannot be stopped', async () => {
    await using pool = await startFakeHaPool();
    const [one, two, three] = pool.hosts;
    await pool.enable();
    await three.shell('touch /run/xapi-unkillable /run/xapi-hangs');
    await one.shell('touch /run/xapi-hangs');
    await elect([two]);
    expect(await one.call('ha_propose_master')).toBe('FALSE');
    await eventually(async () =>
      expect(await three.shell('cat /run/xapi-starts')).toContain('start\nstart\n'),
    );
    expect(await three.hostsWith('liveness')).toEqual([1, 2, 3]);
    await two.shell('touch /run/xapi-unkillable /run/xapi-hangs');
    expect(await two.monitor.end).toBe(9);
  });
});

test('1,000 proposals in 112 new generations give one coordinator each', {
  ...long,
  timeout: 600_000,
}, async () => {
  await using pool = await startFakeHaPool();
  for (let round = 0; round < 112; round += 1) {
    await pool.configure();
    await Promise.all(pool.hosts.map((host) => host.call('ha_start_daemon')));
    const proposers = [...pool.hosts, ...pool.hosts, ...pool.hosts];
    const answers = await Promise.all(proposers.map((host) => host.call('ha_propose_master')));
    expect(new Set(proposers.filter((_, index) => answers[index] === 'TRUE')).size).toBe(1);
    await pool.hosts[0].call('ha_set_pool_state', 'invalid');
  }
});

test('each script succeeds although the monitor is killed during it', long, async () => {
  await using pool = await startFakeHaPool();
  const [one, two, three] = pool.hosts;
  const interrupt = async (name: string, ...args: readonly string[]): Promise<string> => {
    // The exchange with the other hosts waits for this monitor.
    two.monitor.freeze();
    const answer = one.call(name, ...args);
    await one.shell('true');
    await one.restartMonitor();
    two.monitor.thaw();
    return await answer;
  };
  await pool.configure();
  await interrupt('ha_set_pool_state', 'init');
  await Promise.all([
    interrupt('ha_start_daemon'),
    two.call('ha_start_daemon'),
    three.call('ha_start_daemon'),
  ]);
  expect(await interrupt('ha_propose_master')).toBe('TRUE');
  expect(await interrupt('ha_query_liveset')).toContain('<master>TRUE');
  for (const name of ['ha_disarm_fencing', 'ha_stop_daemon', 'ha_set_excluded']) await interrupt(name);
  await eventually(async () => expect(await three.hostsWith('excluded')).toEqual([1]));
  await interrupt('ha_set_pool_state', 'invalid');
  expect(await three.script('ha_query_liveset')).toMatchObject({ exitCode: 14 });
});
