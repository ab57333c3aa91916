/** The checks of `gfs2-sr pool validate`, with a real tgtd and with fake LUNs. The hosts are fake. The lab's scenario validate has real ones. */
import { expect, it } from 'vitest';
import { ping } from '../../cli/validate/ping.ts';
import type { Result } from '../../cli/validate/result.ts';
import type { Route, Sight, Tester } from '../../cli/validate/tester.ts';
import { type ValidationOptions, validate } from '../../cli/validate/validation.ts';
import { askKeys, readBytes, writeBlocks } from '../../cluster/reservations/commands.ts';
import { type LunPath, leaveLun, register } from '../../cluster/reservations/index.ts';
import { keyOf } from '../../cluster/reservations/keys.ts';
import { startTgtd } from '../../native/test/tgtd.ts';
import { check, FakeLun, FakePath } from '../cluster/fake-lun.ts';
import { SessionPath, sharedTarget } from '../cluster/lun-hosts.ts';

function fakeHost(
  id: number,
  paths: readonly LunPath[],
  sight: Partial<Sight> = {},
  route: Partial<Route> = {},
): Tester {
  const [name, key] = [`host${id}`, keyOf('pool', id)];
  return {
    ...{ name, key, addresses: [`192.0.2.${id}`] },
    inspect: async () => ({
      scsiId: '1fake',
      size: '1',
      kind: 'blank',
      carries: 'nothing',
      initiator: name,
      portals: ['192.0.2.10'],
      warnings: [],
      ...sight,
    }),
    connect: async () => ({ paths: paths.map((path) => path.name), hasMultipath: true, warnings: [] }),
    path: (wanted) => paths.find((path) => path.name === wanted) as LunPath,
    timeReads: async () => [1],
    reconnect: async () => undefined,
    ping: async () => ({ interface: 'eth0', mtu: 9000, loss: 0, delay: 1, carriesMtu: true, ...route }),
    finish: async () => (sight.kind === undefined ? await leaveLun(paths, key) : undefined),
  };
}

/** Three hosts with two paths each. */
function fakePool(lun = new FakeLun(), sight: Partial<Sight> = {}, route: Partial<Route> = {}) {
  const paths = [1, 2, 3].flatMap((id) =>
    ['a', 'b'].map((side) => new FakePath(`host${id} by ${side}`, lun)),
  );
  const hosts = [1, 2, 3].map((id) => fakeHost(id, paths.slice(2 * id - 2, 2 * id), sight, route));
  return { lun, hosts, paths: paths as [FakePath, FakePath, FakePath, FakePath, ...FakePath[]] };
}

async function run(
  hosts: readonly Tester[],
  options: Partial<ValidationOptions> = {},
): Promise<readonly Result[]> {
  const results: Result[] = [];
  await validate(
    hosts,
    {},
    { onResult: (result) => results.push(result), signal: new AbortController().signal, ...options },
  );
  return results;
}

const lines = (results: readonly Result[], wanted: Result['state']): string =>
  results.flatMap(({ check, state, found }) => (state === wanted ? [`${check}: ${found}`] : [])).join('\n');

it('fences on a real target, and leaves its LUN as it was', async () => {
  await using open = new AsyncDisposableStack();
  const tgtd = open.use(await startTgtd());
  await tgtd.addLun(await tgtd.addTarget(sharedTarget), { lun: 1, size: 4 << 20 });
  const connect = async (host: string): Promise<SessionPath> =>
    open.use(await SessionPath.open(tgtd.portal, host));
  const [a1, a2, b] = [await connect('a'), await connect('a'), await connect('b')];
  const old = Buffer.alloc(16_384, 'old data');
  await writeBlocks(b, 512, 1 << 20, old, { isDurable: true });
  const results = await run([fakeHost(1, [a1, a2]), fakeHost(2, [b])]);
  expect(lines(results, 'failed')).toBe('');
  expect(lines(results, 'passed')).toMatch(/shared-data: .*write-same: .*fence: Each host has fenced/s);
  expect(lines(results, 'warning')).toMatch(
    /One path leads to the LUN: host2\..*no APTPL.*cache: The LUN has a write cache/s,
  );
  expect(await askKeys(b)).toEqual([]);
  expect(old.equals(await readBytes(b, 1 << 20, old.length))).toBe(true);
});

type Pool = ReturnType<typeof fakePool>;

it.each<[string, (pool: Pool) => unknown, RegExp]>([
  [
    'a fence that is not enforced',
    ({ lun }) => (lun.takesWrite = () => true),
    /^fence: The array accepts a fence, and does not enforce it/,
  ],
  [
    'the same on one path',
    ({ lun }) =>
      (lun.takesWrite = (path) => path === 'host3 by b' || FakeLun.prototype.takesWrite.call(lun, path)),
    /^fence: .*it took a write of host3 by b/,
  ],
  [
    'two LUNs with one id',
    ({ paths }) => (paths[3].lun = new FakeLun()),
    /^shared-data: host2 by b does not read what host1 by a has written/,
  ],
  [
    'a path to another LUN',
    ({ paths }) => (paths[3].lun = new FakeLun('other')),
    /^paths: The path host2 by b leads to the LUN 1other/,
  ],
  [
    'too few registrations',
    ({ lun }) => (lun.room = 5),
    /^registrations: The LUN stores no more registrations/,
  ],
  [
    'a registration that a new connection does not inherit',
    ({ hosts }) => hosts.map((host) => (host.reconnect = async () => false)),
    /^reconnect: After a lost connection, the array does not know the registration[^\n]*$/,
  ],
  ['a full pool', ({ lun }) => (lun.isFull = true), /^shared-data: The pool of the array has no space/],
  [
    'hosts of another cluster',
    ({ lun }) => register([new FakePath('x', lun)], keyOf('other', 1)),
    /^registrations: Hosts of another cluster/,
  ],
])('fails for %s', async (_, prepare, sentence) => {
  const pool = fakePool();
  await prepare(pool);
  expect(lines(await run(pool.hosts), 'failed')).toMatch(sentence);
  expect([...pool.lun.keys.values()].filter((key) => key !== keyOf('other', 1))).toEqual([]);
});

it.each<[string, (pool: Pool) => unknown, RegExp]>([
  ['without APTPL', ({ lun }) => (lun.hasAptpl = false), /forgets registrations at a restart/],
  [
    'without PREEMPT AND ABORT',
    ({ paths }) => paths.map((path) => (path.says = (action) => (action === 5 ? check(5, 0x24) : undefined))),
    /lacks PREEMPT AND ABORT/,
  ],
  [
    'with a standby path',
    ({ paths: [path] }) => {
      const command = path.command.bind(path);
      path.command = async (block, transfer) =>
        [0x88, 0x8a].includes(block[0] ?? 0) ? check(2, 4, 0x0b) : await command(block, transfer);
    },
    /standby paths: host1 by a/,
  ],
])('warns of an array %s', async (_, prepare, sentence) => {
  const pool = fakePool();
  prepare(pool);
  const results = await run(pool.hosts);
  expect([lines(results, 'failed'), lines(results, 'warning')]).toEqual([
    '',
    expect.stringMatching(sentence),
  ]);
});

it.each<[string, Partial<Sight>, Partial<Route>, RegExp]>([
  ['data', { kind: 'other', carries: 'an XFS filesystem' }, {}, /^lun: The LUN carries an XFS filesystem/],
  [
    'hosts with one iSCSI name',
    { kind: 'blank', initiator: 'iqn' },
    {},
    /^lun: host1, host2, host3 have the same iSCSI name/,
  ],
  [
    'a wrong MTU',
    { kind: 'blank' },
    { carriesMtu: false },
    /^storage-network: host1 has the MTU 9000 on eth0, and packets of that size do not reach 192/m,
  ],
  ['an SR', { kind: 'sr', obstacle: 'it is in use' }, {}, /^$/],
])('changes nothing on a LUN with %s', async (_, sight, route, failures) => {
  const { lun, hosts } = fakePool(undefined, sight, route);
  lun.takesWrite = () => expect.unreachable();
  expect(lines(await run(hosts), 'failed')).toMatch(failures);
  expect(lun.asked).toEqual([]);
});

it('cleans up when it is stopped', async () => {
  const [{ lun, hosts }, stop, checks] = [fakePool(), new AbortController(), [] as string[]];
  const onResult = ({ check }: Result): void => {
    checks.push(check);
    if (check === 'shared-data') stop.abort();
  };
  await run(hosts, { onResult, signal: stop.signal });
  expect([checks.slice(-2), lun.keys.size]).toEqual([['shared-data', 'clean-up'], 0]);
});

it.each([
  [false, 'passed', /failover: These paths were lost, and came back with their registrations: host1 by a/],
  [true, 'warning', /failover: The array has lost registrations/],
] as const)('follows a failover (the array forgets: %s)', async (forgets, state, sentence) => {
  const {
    lun,
    hosts,
    paths: [path],
  } = fakePool();
  const pullCables = (): AbortSignal => {
    const [over, command] = [new AbortController(), path.command.bind(path)];
    let writes = 0;
    path.command = async (block, transfer) => {
      if (block[0] === 0x8a && ++writes === 1) throw new Error('the cable is pulled');
      if (writes === 2 && !over.signal.aborted) {
        if (forgets) lun.forget();
        over.abort();
      }
      return await command(block, transfer);
    };
    return over.signal;
  };
  expect(lines(await run(hosts, { pullCables }), state)).toMatch(sentence);
});

it('measures a route with the real ping', async () => {
  expect(await ping('127.0.0.1')).toMatchObject({ interface: 'lo', loss: 0, carriesMtu: true });
});
