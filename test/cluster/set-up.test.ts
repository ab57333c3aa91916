/** `gfs2-sr cluster set-up` by whole calls, on a host with a network, an /etc and a kernel of its own. */
import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { type FakeSystemd, startFakeSystemd } from '../support/fake-systemd.ts';
import { singleProcess } from '../support/installation.ts';
import { type Ended, runProcess } from '../support/xapi.ts';

const key = Buffer.alloc(256, 'S3cretKey').toString('base64');
const configuration = {
  name: 'pool',
  key,
  nodes: [
    { id: 1, name: 'host1', addresses: ['192.0.2.11'] },
    { id: 2, name: 'host2', addresses: ['192.0.2.12'] },
  ],
  fencing: [
    {
      name: 'power',
      agent: '/usr/sbin/fence_ipmilan',
      options: { password: 'S3cretMarker1' },
      connections: [{ node: 1 }, { node: 2 }],
    },
  ],
};

let folder: string;
let systemd: FakeSystemd;
beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'set-up-'));
  for (const name of ['etc/corosync', 'kernel/dlm', 'run/systemd/system'])
    mkdirSync(join(folder, name), { recursive: true });
  systemd = await startFakeSystemd({ units: {} });
});
afterEach(async () => {
  await systemd[Symbol.asyncDispose]();
  rmSync(folder, { recursive: true });
});

/** On a host with the address 192.0.2.11. */
function setUp(input: unknown, bus = systemd, wrapper: readonly string[] = []): Promise<Ended> {
  return runOnHost([...wrapper, ...clusterCommand('set-up')], JSON.stringify(input), bus);
}

function clusterCommand(...words: readonly string[]): readonly string[] {
  return singleProcess('gfs2-sr', 'gfs2-sr', 'cluster', ...words);
}

function runOnHost(command: readonly string[], input: string, bus = systemd): Promise<Ended> {
  const script = [
    `mount --bind ${folder}/etc /etc`,
    `mount --bind ${folder}/kernel /sys/kernel`,
    `mount --bind ${folder}/run /run`,
    'ip address add 192.0.2.11/32 dev lo',
    'ip link set lo up',
    'exec "$@"',
  ].join(' && ');
  return runProcess('unshare', ['--mount', '--net', 'sh', '-c', script, 'sh', ...command], input, {
    DBUS_SYSTEM_BUS_ADDRESS: bus.address,
  });
}

/** All files below /etc, by their paths: their permissions and content. */
function files(): Readonly<Record<string, string>> {
  const etc = join(folder, 'etc');
  const found = readdirSync(etc, { recursive: true, encoding: 'utf8' }).sort();
  return Object.fromEntries(
    found.flatMap((name) => {
      const { mode } = statSync(join(etc, name));
      if (statSync(join(etc, name)).isDirectory()) return [];
      return [[name, `${(mode & 0o777).toString(8)} ${readFileSync(join(etc, name), 'latin1')}`]];
    }),
  );
}

it('writes what corosync, dlm and systemd need, and keeps secrets from others', async () => {
  const { exitCode, stdout } = await setUp(configuration);
  expect([exitCode, stdout]).toEqual([0, 'This host is set up as host1 (node 1).\n']);
  const written = files();
  expect(written['corosync/authkey']).toBe(`400 ${Buffer.from(key, 'base64').toString('latin1')}`);
  expect(written['corosync/corosync.conf']).toMatch(/^644 .*cluster_name: pool/s);
  expect(written['dlm/dlm.conf']).toMatch(/^600 .*password=S3cretMarker1/s);
  for (const service of ['corosync', 'dlm', 'iscsid', 'multipathd', 'blk-availability']) {
    expect(written[`systemd/system/${service}.service.d/50-gfs2-iscsi-sr.conf`]).toMatch(
      /^644 .*\nWants=remote-fs-pre\.target\nBefore=remote-fs-pre\.target\n/s,
    );
  }
  expect(written['systemd/system/dlm.service.d/50-gfs2-iscsi-sr.conf']).toContain('RefuseManualStop=yes');
  expect(Object.values(written).filter((content) => /S3cret/.test(content))).toHaveLength(2);
  expect(systemd.calls).toContain('Reload');
});

it('changes nothing the second time, but repairs what others may read', async () => {
  await setUp(configuration);
  const before = files();
  const again = await setUp(configuration);
  expect([again.stdout, again.stderr]).toEqual(['This host is set up as host1 (node 1) already.\n', '']);
  chmodSync(join(folder, 'etc/dlm/dlm.conf'), 0o644);
  expect((await setUp(configuration)).stderr).toBe('wrote /etc/dlm/dlm.conf\n');
  expect(files()).toEqual(before);
});

it('changes nothing while a lockspace exists, unless nothing would change', async () => {
  await setUp(configuration);
  mkdirSync(join(folder, 'kernel/dlm/sr-1'));
  const before = files();
  const { exitCode, stderr } = await setUp({ ...configuration, name: 'other' });
  expect(exitCode).toBe(1);
  expect(stderr).toMatch(
    /uses the cluster for sr-1, so \/etc\/corosync\/corosync\.conf cannot change; detach/,
  );
  expect(files()).toEqual(before);
  expect((await setUp(configuration)).exitCode).toBe(0);
});

it('refuses a cluster without this host, and one that is written wrongly, in one sentence', async () => {
  const [, host2] = configuration.nodes;
  const foreign = await setUp({ ...configuration, nodes: [host2], fencing: [] });
  expect([foreign.exitCode, foreign.stdout, foreign.stderr]).toEqual([
    1,
    '',
    'gfs2-sr cluster set-up: None of the nodes has an address of this host; correct the addresses, or set up another host.\n',
  ]);
  const wrong = await setUp({ ...configuration, name: 'a:b' });
  expect(wrong.exitCode).toBe(1);
  expect(wrong.stderr).toMatch(/^gfs2-sr cluster set-up: [^\n]*"a:b"[^\n]*\n$/);
  expect(files()).toEqual({});
});

it('says that a cluster which runs must be restarted, also when only corosync does', async () => {
  await using running = await startFakeSystemd({
    units: { 'corosync.service': ['loaded', 'active', 'running'] },
  });
  expect((await setUp(configuration, running)).stderr).toContain('run gfs2-sr cluster stop and start');
  expect((await setUp(configuration, running)).stderr).toBe('');
  expect((await setUp({ ...configuration, token: 20_000 })).stderr).toBe(
    'wrote /etc/corosync/corosync.conf\n',
  );
});

it('warns of a host that no device fences, and lets the storage fence where there is none', async () => {
  const [device] = configuration.fencing;
  const [connection] = device?.connections ?? [];
  const { exitCode, stderr } = await setUp({
    ...configuration,
    fencing: [{ ...device, connections: [connection] }],
  });
  expect(exitCode).toBe(0);
  expect(stderr).toMatch(/no fencing device fences host\d: no SR can be attached until one does/);
  const without = await setUp({ ...configuration, fencing: [] });
  expect(without.stderr).not.toContain('fences');
  expect(files()['dlm/dlm.conf']).toMatch(/^fence_all \/usr\/sbin\/gfs2-sr-fence-storage$/m);
});

it('a set-up that is killed leaves a host that can join a cluster', async () => {
  const invitation = Buffer.alloc(21).toString('base64url');
  for (let step = 1; ; step++) {
    const inject = `inject=rename:signal=KILL:when=${step}`;
    const { signal } = await setUp(configuration, systemd, [
      ...['strace', '-f', '-qq', '-o', '/dev/null', '-e', 'trace=rename', '-e', inject],
    ]);
    const { stderr } = await runOnHost(clusterCommand('join', '192.0.2.12'), invitation);
    if (stderr.includes('is in a cluster already')) {
      expect(Object.keys(files())).toEqual(
        expect.arrayContaining(['corosync/corosync.conf', 'dlm/dlm.conf']),
      );
      expect(step).toBeGreaterThan(2);
      return;
    }
    expect(signal).toBe('SIGKILL');
  }
});

it.each(['stop', 'leave'])(
  '%s leaves no trace in systemd, nor of one that does not run the host',
  async (word) => {
    await setUp(configuration);
    for (const present of [['systemd', 'systemd/system'], []]) {
      await setUp(configuration);
      const { exitCode, stderr } = await runOnHost(clusterCommand(word), '');
      expect([stderr, exitCode]).toEqual(['', 0]);
      expect(readdirSync(join(folder, 'run'), { recursive: true })).toEqual(present);
      expect(Object.keys(files())).toHaveLength(word === 'leave' ? 0 : 8);
      rmSync(join(folder, 'run/systemd'), { recursive: true, force: true });
    }
  },
);

const stopped = ['loaded', 'inactive', 'dead'] as const;
const stoppedCluster = {
  'corosync.service': stopped,
  'gfs2-sr-pool.service': stopped,
  'dlm.service': stopped,
};

it('queues dlm before corosync is up, so a start that is killed leaves no host that the others fence', async () => {
  await setUp(configuration);
  await using bus = await startFakeSystemd({ units: stoppedCluster, jobs: 'stuck' });
  const pidFile = join(folder, 'pid');
  const start = runOnHost(
    ['sh', '-c', `echo $$ >${pidFile}; exec "$@"`, '-', ...clusterCommand('start')],
    '',
    bus,
  );
  await expect
    .poll(() => bus.calls.filter((call) => call.startsWith('StartUnit')).sort(), { timeout: 50_000 })
    .toEqual(['StartUnit corosync.service', 'StartUnit dlm.service']);
  process.kill(Number(readFileSync(pidFile, 'utf8')), 'SIGKILL');
  await start;
});

it('leaves a running dlm that starts at boot, if the start is interrupted while it waits for quorum', async () => {
  await setUp(configuration);
  await using bus = await startFakeSystemd({ units: stoppedCluster });
  mkdirSync(join(folder, 'bin'));
  // The first question about the quorum presses Ctrl-C.
  writeFileSync(join(folder, 'bin/corosync-quorumtool'), '#!/bin/sh\nkill -INT $PPID\n', { mode: 0o755 });
  const path = `PATH=${folder}/bin:${process.env.PATH}`;
  await runOnHost(['env', path, ...clusterCommand('start')], '', bus);
  expect(bus.calls).toContain('StartUnit dlm.service');
  expect(bus.calls.join('\n')).toMatch(/^EnableUnitFiles .*dlm\.service/m);
});
