/** `gfs2-sr pool enable` with a pool that is none; what each host writes, it writes by the real program. */
import { once } from 'node:events';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { gfs2Sr } from '../support/command-line.ts';
import { type FakeSystemd, startFakeSystemd } from '../support/fake-systemd.ts';
import { singleProcess } from '../support/installation.ts';
import { type Ended, runProcess } from '../support/xapi.ts';
import { type FakeHost, type FakePool, Refusal, serveFakePool } from './fake-pool.ts';

const ready = { version: '1.0', lacks: [] };
let folder: string;
let pool: FakePool;
let systemd: FakeSystemd;

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'pool-'));
  systemd = await startFakeSystemd({ units: {} });
  pool = await serveFakePool(join(folder, 'xapi'), [makeHost(1), makeHost(2), makeHost(3)]);
});
afterEach(async () => {
  await pool[Symbol.asyncDispose]();
  await systemd[Symbol.asyncDispose]();
  rmSync(folder, { recursive: true });
});

/** A host with an /etc and a network of its own, on which systemd and the kernel are not real. */
function makeHost(number: number, look: object = {}): FakeHost {
  const name = `host${number}`;
  const addresses = { management: `192.0.2.${number}`, storage: `198.51.100.${number}` };
  mkdirSync(join(folder, name, 'etc/corosync'), { recursive: true });
  mkdirSync(join(folder, name, 'kernel/dlm'), { recursive: true });
  const script = [
    `mount --bind ${folder}/${name}/etc /etc`,
    `mount --bind ${folder}/${name}/kernel /sys/kernel`,
    ...Object.values(addresses).map((address) => `ip address add ${address}/32 dev lo`),
    'ip link set lo up',
    'exec "$@"',
  ].join(' && ');
  return {
    name,
    uuid: `00000000-0000-4000-8000-00000000000${number}`,
    addresses,
    async plugin(call) {
      if (call === 'look')
        return JSON.stringify({ ...ready, initiator: `iqn.2026-01.test:${name}`, ...look });
      if (call === 'start' || call === 'reload') return '{}';
      if (call === 'restart-xapi') {
        // A new xapi has a new socket.
        utimesSync(join(folder, 'xapi'), new Date(), new Date());
        return '{}';
      }
      const program = singleProcess('gfs2-sr-host', 'gfs2-sr-host');
      const request = `<?xml version="1.0"?><methodCall><methodName>${call}</methodName></methodCall>`;
      const { stdout } = await runProcess(
        'unshare',
        ['--mount', '--net', 'sh', '-c', script, 'sh', ...program, request],
        '',
        {
          DBUS_SYSTEM_BUS_ADDRESS: systemd.address,
          GFS2_SR_RUN_DIR: join(folder, name, 'run'),
          GFS2_SR_XAPI_SOCKET: join(folder, 'xapi'),
        },
      );
      const answer = /<name>Value<\/name><value>(.*?)<\/value>/s.exec(stdout)?.[1];
      if (answer === undefined) throw new Error(/GFS2_SR<\/value><value>(.*?)</s.exec(stdout)?.[1] ?? stdout);
      return answer.replaceAll('&lt;', '<').replaceAll('&gt;', '>').replaceAll('&amp;', '&');
    },
  };
}

function run(...command: readonly string[]): Promise<Ended> {
  return gfs2Sr(['pool', ...command], { GFS2_SR_XAPI_SOCKET: join(folder, 'xapi') });
}

const read = (host: string, file: string): string =>
  readFileSync(join(folder, host, 'etc/corosync', file), 'latin1');

describe('gfs2-sr pool enable', () => {
  test('has all hosts form the same cluster over all networks that they share, and can be repeated', async () => {
    expect(await run('enable')).toMatchObject({ exitCode: 0 });
    const configuration = read('host1', 'corosync.conf');
    expect(configuration).toMatch(/ring0_addr: 192\.0\.2\.3\n\s+ring1_addr: 198\.51\.100\.3/);
    for (const host of ['host2', 'host3']) {
      expect(read(host, 'corosync.conf')).toBe(configuration);
      expect(read(host, 'authkey')).toBe(read('host1', 'authkey'));
    }
    const before = { ...pool.otherConfig };
    expect(await run('enable')).toMatchObject({ exitCode: 0 });
    expect(read('host1', 'corosync.conf')).toBe(configuration);
    expect(pool.otherConfig).toEqual(before);
  });

  test('saves the numbers of the hosts before any of them is used', async () => {
    await run('enable');
    const saved = pool.changes.indexOf('sync');
    expect(pool.changes.findLastIndex((change) => change.startsWith('gfs2:node:'))).toBeLessThan(saved);
    expect(pool.changes.findIndex((change) => change.endsWith('set-up'))).toBeGreaterThan(saved);
  });

  test('gives a host that joins a number that no other ever had', async () => {
    await run('enable');
    pool.hosts.splice(2, 1, makeHost(4));
    expect(await run('enable')).toMatchObject({ exitCode: 0 });
    const configuration = read('host1', 'corosync.conf');
    expect(configuration).not.toContain('host3');
    expect(configuration).toMatch(/nodeid: 4\n\s+name: host4/);
  });

  test('changes nothing while a host cannot take part, and says what it lacks', async () => {
    const lacks = [{ about: 'firewall', needed: true, found: '5405/udp is closed', mend: 'open it' }];
    pool.hosts.splice(1, 1, makeHost(2, { lacks }));
    const { exitCode, stderr } = await run('enable');
    expect(exitCode).toBe(1);
    expect(stderr).toContain('host2: firewall: 5405/udp is closed; fix: open it\n');
    expect(stderr).toContain('host2 cannot join yet');
    expect(pool.changes.filter((change) => !change.endsWith('look'))).toEqual([]);
  });

  test('refuses hosts that an array would take for one, and a pool with high availability', async () => {
    pool.hosts.splice(2, 1, makeHost(3, { initiator: 'iqn.2026-01.test:host1' }));
    expect((await run('enable')).stderr).toMatch(/host1 and host3 have the same iSCSI name/);
    pool.haEnabled = true;
    expect((await run('enable')).stderr).toMatch(/high availability is on.*xe pool-ha-disable/);
    expect(pool.otherConfig).toEqual({});
  });
});

describe('gfs2-sr pool rejoin', () => {
  const due = (): string => join(folder, 'rejoin');

  function rejoin(role: string): Promise<Ended> {
    writeFileSync(join(folder, 'pool.conf'), role);
    writeFileSync(due(), '');
    return gfs2Sr(['pool', 'rejoin'], {
      GFS2_SR_XAPI_SOCKET: join(folder, 'xapi'),
      GFS2_SR_POOL_ROLE: join(folder, 'pool.conf'),
      GFS2_SR_STATE_DIR: folder,
    });
  }

  test('brings a reinstalled coordinator back with its SRs, once all hosts have the package', async () => {
    await run('enable');
    rmSync(join(folder, 'host1/etc/corosync'), { recursive: true });
    pool.pluggedSrs.add('shared');
    pool.unplugged.add('shared host1');
    const bare = { ...makeHost(3), plugin: () => Promise.reject(new Refusal('XENAPI_MISSING_PLUGIN')) };
    pool.hosts.splice(2, 1, bare);
    expect((await rejoin('master')).stderr).toContain('host3: gfs2-iscsi-sr is not installed there');
    expect(existsSync(due())).toBe(true);
    pool.hosts.splice(2, 1, makeHost(3));
    expect(await rejoin('master')).toMatchObject({ exitCode: 0 });
    for (const file of ['corosync.conf', 'authkey']) expect(read('host1', file)).toBe(read('host2', file));
    expect([...pool.unplugged]).toEqual([]);
    expect(existsSync(due())).toBe(false);
  });

  test('gives no cluster to a pool that has none, and leaves a member to the coordinator', async () => {
    expect(await rejoin('master')).toMatchObject({ exitCode: 0 });
    pool.otherConfig['gfs2:cluster'] = 'enabled';
    expect(await rejoin('slave:192.0.2.1')).toMatchObject({ exitCode: 0 });
    expect(pool.changes).toEqual([]);
    expect(existsSync(due())).toBe(false);
  });
});

test('gfs2-sr pool disable stops no host while one has an SR', async () => {
  const busy = { version: '1.0', digest: '', cluster: { mounts: ['/run/sr-mount/sr'], lockspaces: [] } };
  const idle = { ...busy, cluster: { mounts: [], lockspaces: [] } };
  const answering = (host: FakeHost, status: object): FakeHost => ({
    ...host,
    plugin: async (call) => JSON.stringify(call === 'status' ? status : {}),
  });
  const [one, two, three] = pool.hosts as [FakeHost, FakeHost, FakeHost];
  pool.hosts.splice(0, 3, answering(one, idle), answering(two, busy), answering(three, idle));
  expect((await run('disable')).stderr).toMatch(/host2 has a shared SR attached; detach it/);
  expect(pool.changes.filter((change) => change.endsWith(' stop'))).toEqual([]);
});

test('gfs2-sr pool status names the host whose key is another one', async () => {
  await run('enable');
  writeFileSync(join(folder, 'host2/etc/corosync/authkey'), 'x'.repeat(256));
  const { stdout } = await run('status');
  expect(stdout).toMatch(/^host2: its configuration or its key is not that of the other hosts/m);
  expect(stdout).not.toMatch(/^host[13]: its configuration/m);
});

test('gfs2-sr pool status does not wait for a host that is off as long as xapi does', async () => {
  const [one] = pool.hosts as [FakeHost];
  pool.hosts.splice(0, 1, { ...one, plugin: () => new Promise(() => {}) });
  const { stdout } = await run('status');
  expect(stdout).toMatch(/^host1: the host does not answer; start it/m);
  expect(stdout).not.toMatch(/^host[23]: the host does not answer/m);
});

test('gfs2-sr pool status says when the pool has been given a second judge since', async () => {
  await run('enable');
  expect((await run('status')).stdout).not.toMatch(/high availability/);
  pool.haEnabled = true;
  expect((await run('status')).stdout).toMatch(/high availability is on.*run: xe pool-ha-disable/);
});

test("pool enable and disable select the cluster stack, and restart the coordinator's xapi once, when it is idle", async () => {
  const settings = pool.hosts.map(({ name }) => join(folder, name, 'etc/xapi.conf.d/gfs2-iscsi-sr.conf'));
  const restarts = () => pool.changes.filter((change) => change.endsWith('restart-xapi'));
  for (const { name } of pool.hosts) writeFileSync(join(folder, name, 'etc/xapi.conf'), '');
  pool.tasks.push('Export of VM');
  expect((await run('enable')).stderr).toMatch(/host1 needs a restart.*"Export of VM". Repeat this command/);
  expect((await run('status')).stdout).toContain('xapi on host1 would use xhad');
  expect(restarts()).toEqual([]);
  for (const file of settings)
    expect(readFileSync(file, 'utf8')).toContain('cluster-stack-default = gfs2-sr\n');
  pool.tasks.pop();
  for (const _ of [1, 2]) expect(await run('enable')).toMatchObject({ exitCode: 0 });
  expect(restarts()).toEqual(['host1 restart-xapi']);

  Object.assign(pool, { haEnabled: true, haStack: 'gfs2-sr' });
  expect(await run('enable')).toMatchObject({ exitCode: 0 });
  expect((await run('disable')).stderr).toContain('xe pool-ha-disable');
  pool.haEnabled = false;
  expect(await run('disable')).toMatchObject({ exitCode: 0 });
  expect(settings.filter(existsSync)).toEqual([]);
  expect(restarts()).toHaveLength(2);
});

test('pool status says why HA cannot be enabled, how to enable it, and how many losses the pool survives', async () => {
  pool.otherConfig['gfs2:cluster'] = 'enabled';
  const cluster = { quorate: true, guardedLuns: [], ha: { problems: [] } };
  const status = { version: '1.0', digest: '', cluster, stack: { isSelected: true }, hasWatchdog: true };
  const answer = (...differences: readonly object[]) => {
    for (const [index, host] of pool.hosts.entries())
      pool.hosts[index] = {
        ...host,
        plugin: async () => JSON.stringify({ ...status, ...differences[index] }),
      };
  };
  answer({ stack: undefined }, { hasWatchdog: false });
  expect((await run('status')).stdout).toMatch(
    /cannot be enabled yet.\nhost1 has an older.*\nhost2 has no watchdog.*\nNo gfs2 SR/,
  );
  answer();
  pool.pluggedSrs.add('shared');
  expect((await run('status')).stdout).toContain('xe pool-ha-enable heartbeat-sr-uuids=shared');
  Object.assign(pool, { haEnabled: true, haStack: 'gfs2-sr' });
  expect(JSON.parse((await run('status', '--json')).stdout).ha).toEqual({
    enabled: true,
    survives: 1,
    planned: 2,
    problems: [expect.stringContaining('ha-host-failures-to-tolerate=1')],
  });
});

test('xapi gets a message about a fenced host, also if it restarts just then', async () => {
  await run('enable');
  const socket = join(folder, 'restarting-xapi');
  const restarting = createServer((connection) => {
    restarting.close();
    rmSync(socket, { force: true });
    symlinkSync(join(folder, 'xapi'), socket);
    connection.destroy();
  });
  await once(restarting.listen(socket), 'listening');
  vi.stubEnv('GFS2_SR_XAPI_SOCKET', socket);
  vi.resetModules();
  const { tellFenced } = await import('../../cluster/pool/alerts.ts');
  await tellFenced(2);
  vi.unstubAllEnvs();
  const { uuid } = pool.hosts[1] as FakeHost;
  expect(pool.changes.at(-1)).toMatch(
    new RegExp(`^GFS2_HOST_FENCED Host ${uuid} host2 was lost.*xe host-declare-dead uuid=${uuid}`),
  );
});
