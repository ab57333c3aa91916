import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { long } from '../support/long.ts';
import { type CorosyncNetwork, startCorosyncNetwork, storageAddress } from './corosync-network.ts';
import { MonitorProcess, startArray } from './monitor-process.ts';

const program = (name: string): string => join(import.meta.dirname, name);
let open = new AsyncDisposableStack();

afterEach(async () => {
  await open.disposeAsync();
  open = new AsyncDisposableStack();
});

interface Hosts {
  readonly network: CorosyncNetwork;
  readonly hosts: readonly MonitorProcess[];
  /** Has a host of another cluster take the first LUN over, and says what comes of it. */
  readonly takeOver: () => Promise<string>;
  /** Has the array forget who is registered. */
  readonly forget: () => Promise<string>;
}

async function startHosts(count: number): Promise<Hosts> {
  const network = open.use(await startCorosyncNetwork(count));
  const port = await startArray(network);
  const hosts = Array.from(
    { length: count },
    (_, index) => new MonitorProcess(network, index + 1, port, count),
  );
  await Promise.all(hosts.map((host) => host.guard()));
  const run = async (name: string): Promise<string> => {
    const other = network.spawn(0, process.execPath, [program(name), storageAddress, port]);
    const said = await createInterface({ input: other.stdout })[Symbol.asyncIterator]().next();
    return said.value ?? '';
  };
  return {
    network,
    hosts,
    takeOver: () => run('other-cluster.ts'),
    forget: () => run('forget-hosts.ts'),
  };
}

/** Waits until a host may have corosync end on others, some time after it has started. */
async function trustsItself(host: MonitorProcess): Promise<void> {
  await vi.waitFor(async () => expect(await host.ask({ call: 'doubt' })).toMatchObject({ value: false }), {
    timeout: 60_000,
    interval: 1_000,
  });
}

/** Repeats the request, as dlm does. */
async function fence(by: MonitorProcess, host: number): Promise<void> {
  await vi.waitFor(
    async () => expect(await by.ask({ call: 'fence', host })).not.toHaveProperty('name'),
    60_000,
  );
}

/** Waits until the first LUN refuses a host that has left it. If that host held the reservation, another one must reserve again. */
async function awaitRefusal(host: MonitorProcess): Promise<void> {
  await vi.waitFor(
    async () => expect(await host.ask('write 1')).toMatchObject({ value: [false, false] }),
    60_000,
  );
}

const every = { value: [true, true] };

describe('hosts that share the LUNs of a real array, and a real corosync', () => {
  test('a gap in the network that is longer than the timeouts of corosync splits nobody', async () => {
    const { network, hosts } = await startHosts(3);
    const [one, , three] = hosts as [MonitorProcess, MonitorProcess, MonitorProcess];
    const consensus = async () =>
      (await network.exec(3, 'corosync-cmapctl', ['-g', 'totem.consensus'])).stdout;
    await vi.waitFor(async () => expect(await consensus()).toContain('= 10350'), 60_000);
    await network.cut(3);
    const waits = async () => String((await one.ask({ call: 'waits' })).value);
    // One late heartbeat suspends writes for a moment, so both must only hold together once.
    await vi.waitFor(async () => {
      expect(await three.ask('held')).toMatchObject({ value: [] });
      expect(await waits()).toMatch(/silent for [5-9] s.* still write to the LUN/);
    }, 60_000);
    await network.heal(3);
    await vi.waitFor(async () => expect(await waits()).toBe(''), 60_000);
    for (const host of hosts) expect(await host.ask('write 1')).toMatchObject(every);
    // A host without LUNs has the short timeouts again.
    await three.ask('shut down');
    await vi.waitFor(async () => expect(await consensus()).toBe(''), 60_000);
  });

  test.for([
    ['', false],
    [' while the array forgets both', true],
  ] as const)(
    'of two that lose each other for long%s, the first goes on with all LUNs',
    async ([, forgets]) => {
      const { network, hosts, forget } = await startHosts(2);
      const [one, two] = hosts as [MonitorProcess, MonitorProcess];
      await network.cut(2);
      if (forgets) expect(await forget()).toBe('forgotten');
      expect(await two.end).toBe(9);
      await fence(one, 2);
      expect(await one.ask('write 1')).toMatchObject(every);
      expect(await one.ask('write 2')).toMatchObject(every);
      await vi.waitFor(async () => expect(await one.ask('held')).toMatchObject({ value: [] }), 60_000);
    },
  );

  test('a host that was fenced is reset, also when the array has forgotten that', async () => {
    const { network, hosts, forget } = await startHosts(2);
    const [one, two] = hosts as [MonitorProcess, MonitorProcess];
    two.freeze();
    network.stop(2);
    await network.settled([1]);
    await fence(one, 2);
    one.freeze();
    network.stop(1);
    expect(await forget()).toBe('forgotten');
    two.thaw();
    network.continue(2);
    expect(await two.end).toBe(9);
    one.thaw();
    network.continue(1);
    await vi.waitFor(async () => expect(await one.ask('write 1')).toMatchObject(every), 60_000);
  });

  test('what is under way by a path that comes back late gets to a LUN that had forgotten the hosts', async () => {
    const { hosts, forget } = await startHosts(2);
    const [one, two] = hosts as [MonitorProcess, MonitorProcess];
    await one.ask('lose a path');
    expect(await forget()).toBe('forgotten');
    const isForgotten = { state: 'open', why: expect.stringContaining('is not registered yet') };
    const list = { call: 'list' } as const;
    await vi.waitFor(
      async () =>
        expect(await two.ask(list)).toMatchObject({
          value: [expect.objectContaining(isForgotten), expect.objectContaining(isForgotten)],
        }),
      60_000,
    );
    await one.ask('find it');
    expect(await one.ask('write 1')).toMatchObject(every);
    await vi.waitFor(
      async () =>
        expect(await two.ask(list)).toMatchObject({ value: [{ state: 'well' }, { state: 'well' }] }),
      60_000,
    );
    expect(await one.ask('write 1')).toMatchObject(every);
  });

  test(
    'a fence waits for a third host whose path comes back late to a LUN that had forgotten all',
    long,
    async () => {
      const { network, hosts, forget } = await startHosts(3);
      const [one, two, three] = hosts as [MonitorProcess, MonitorProcess, MonitorProcess];
      await one.ask('lose a path');
      three.freeze();
      network.stop(3);
      expect(await forget()).toBe('forgotten');
      await network.settled([1, 2]);
      expect(await two.ask({ call: 'fence', host: 3 })).toMatchObject({ name: 'NotFenced' });
      await one.ask('find it');
      expect(await one.ask('write 1')).toMatchObject(every);
      await fence(two, 3);
      expect(await one.ask('write 1')).toMatchObject(every);
    },
  );

  test('a host does not attach a LUN that a host outside of its cluster uses', async () => {
    const { network, hosts } = await startHosts(2);
    const [one, two] = hosts as [MonitorProcess, MonitorProcess];
    await two.ask('shut down');
    await awaitRefusal(two);
    await network.cut(2);
    await network.settled([2]);
    await fence(two, 1);
    expect(await two.ask({ call: 'guard', scsiId: 'lun1' })).toMatchObject({
      message: expect.stringContaining('Node 1 uses the LUN lun1'),
    });
    expect(await one.ask('write 1')).toMatchObject(every);
    expect(await two.ask('write 1')).toMatchObject({ value: [false, false] });
  });

  test('a host that shuts down stays registered only on a LUN that it still mounts', async () => {
    const { hosts } = await startHosts(2);
    const [one, two] = hosts as [MonitorProcess, MonitorProcess];
    expect(await two.ask('shut down lun2')).toMatchObject({ value: [{ scsiId: 'lun2' }] });
    await awaitRefusal(two);
    expect(await two.ask('write 2')).toMatchObject(every);
    expect(await one.ask('write 1')).toMatchObject(every);
  });

  test('of two hosts one takes further LUNs into use while the other one is shut down', long, async () => {
    const { network, hosts } = await startHosts(2);
    const [one, two] = hosts as [MonitorProcess, MonitorProcess];
    for (const host of hosts) await host.ask({ call: 'release', scsiId: 'lun1' });
    await two.ask({ call: 'release', scsiId: 'lun2' });
    await one.ask('gone 2');
    await network.cut(2);
    await network.settled([1]);
    await vi.waitFor(
      async () => expect(await one.ask({ call: 'guard', scsiId: 'lun1' })).not.toHaveProperty('name'),
      60_000,
    );
    expect(await one.ask('write 1')).toMatchObject(every);
  });

  test('a host that hangs is fenced, cannot write when it wakes up, and is reset', async () => {
    const { network, hosts } = await startHosts(3);
    const [one, two, three] = hosts as [MonitorProcess, MonitorProcess, MonitorProcess];
    three.freeze();
    network.stop(3);
    await network.settled([1, 2]);
    await fence(one, 3);
    // Then it counts for the others, which dlm may have corosync end on it.
    await trustsItself(one);
    const write = three.ask('write 1');
    three.thaw();
    // Its corosync still believes that all are there.
    const { value, name } = await write;
    expect(name ?? value).toEqual(name === undefined ? [false, false] : 'Reset');
    network.continue(3);
    expect(await three.end).toBe(9);
    expect(await two.ask('write 1')).toMatchObject(every);
  });

  test('of three that have all lost each other one goes on, and the others are reset', long, async () => {
    const { network, hosts } = await startHosts(3);
    const numbers = hosts.map((_, index) => index + 1);
    for (const number of numbers) await network.cut(number);
    const [survivor, ...others] = hosts as [MonitorProcess, ...MonitorProcess[]];
    expect(await Promise.all(others.map(({ end }) => end))).toEqual([9, 9]);
    await vi.waitFor(
      async () =>
        expect((await network.exec(1, 'corosync-quorumtool', ['-s'])).stdout).toMatch(/Quorate: +Yes/),
      60_000,
    );
    expect(await survivor.ask('write 1')).toMatchObject(every);
  });

  test(
    'a host does not trust itself after it was cut off, and one is reset when its locks are gone',
    long,
    async () => {
      const { network, hosts } = await startHosts(3);
      const [one, , three] = hosts as [MonitorProcess, MonitorProcess, MonitorProcess];
      await three.ask('shut down');
      await network.cut(3);
      await network.settled([3]);
      await network.heal(3);
      await network.settled([1, 2, 3]);
      expect(await three.ask({ call: 'doubt' })).toMatchObject({ value: true });
      await trustsItself(one);
      await one.ask('lose dlm');
      expect(await one.end).toBe(9);
    },
  );

  test('a host that has lost the storage is reset, unless nobody has it any more', long, async () => {
    const { hosts } = await startHosts(3);
    const [one, two, three] = hosts as [MonitorProcess, MonitorProcess, MonitorProcess];
    await three.ask('lose all paths');
    expect(await three.end).toBe(9);
    expect(await one.ask('write 1')).toMatchObject(every);
    await Promise.all([one, two].map((host) => host.ask('lose all paths')));
    const isOver = await Promise.race([one.end, two.end, sleep(20_000, 'both wait')]);
    expect(isOver).toBe('both wait');
  });

  test('a LUN that is cleared stays in the use of a host that lives', async () => {
    const { hosts } = await startHosts(2);
    const [one, two] = hosts as [MonitorProcess, MonitorProcess];
    await one.ask({ call: 'clear', scsiId: 'lun1' });
    await vi.waitFor(async () => expect(await two.ask('write 1')).toMatchObject(every), 60_000);
    expect(await one.ask('write 1')).toMatchObject(every);
  });

  test('another cluster takes a LUN from hosts that do not live, and from no others', long, async () => {
    const { hosts, takeOver } = await startHosts(2);
    const [one, two] = hosts as [MonitorProcess, MonitorProcess];
    expect(await takeOver()).toBe('SRInUse');
    expect(await one.ask('write 1')).toMatchObject(every);
    expect(await two.ask('write 1')).toMatchObject(every);
    for (const host of hosts) host.freeze();
    expect(await takeOver()).toBe('taken');
    const write = one.ask('write 1');
    for (const host of hosts) host.thaw();
    const { value, name } = await write;
    expect(name ?? value).toEqual(name === undefined ? [false, false] : 'Reset');
    expect(await Promise.all([one.end, two.end])).toEqual([9, 9]);
  });
});
