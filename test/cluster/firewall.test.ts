/** The cluster's ports, by whole commands on a host with real iptables, and with a network and an /etc of its own. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { type FakeHost, type FakePool, serveFakePool } from '../pool/fake-pool.ts';
import { gfs2Sr } from '../support/command-line.ts';
import { type FakeSystemd, startFakeSystemd } from '../support/fake-systemd.ts';
import { singleProcess } from '../support/installation.ts';
import { type Ended, runProcess } from '../support/xapi.ts';

/** Rules like those of a new XCP-ng, with a comment in Latin-1. */
const stock = `# Pr\xfcfung
*filter
:INPUT ACCEPT [0:0]
:RH-Firewall-1-INPUT - [0:0]
-A INPUT -j RH-Firewall-1-INPUT
-A RH-Firewall-1-INPUT -i lo -j ACCEPT
-A RH-Firewall-1-INPUT -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT
# dlm
-A RH-Firewall-1-INPUT -p tcp -m tcp --dport 21064 -j ACCEPT
-A RH-Firewall-1-INPUT -p udp -m multiport --dports 5404,5405 -j ACCEPT
-A RH-Firewall-1-INPUT -j REJECT
COMMIT
`;
const load = 'iptables-restore < /etc/sysconfig/iptables && ip6tables-restore < /etc/sysconfig/ip6tables';
const closePorts = join(import.meta.dirname, '../../packaging/package/close-ports');

let folder: string;
let systemd: FakeSystemd;
let pool: FakePool;
let holder: ReturnType<typeof spawn>;

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'firewall-'));
  for (const name of ['etc/sysconfig', 'etc/corosync', 'bin'])
    mkdirSync(join(folder, name), { recursive: true });
  for (const name of ['iptables', 'ip6tables'])
    writeFileSync(join(folder, 'etc/sysconfig', name), stock, { encoding: 'latin1', mode: 0o600 });
  systemd = await startFakeSystemd({ units: {} });
  pool = await serveFakePool(join(folder, 'xapi'), [poolHost(1), poolHost(2)]);
});
afterEach(async () => {
  holder.kill('SIGKILL');
  await pool[Symbol.asyncDispose]();
  await systemd[Symbol.asyncDispose]();
  rmSync(folder, { recursive: true });
});

/** Starts host1 without any rules. XCP-ng has the legacy variant of iptables. */
async function boot(variant: 'legacy' | 'nft' = 'legacy'): Promise<void> {
  for (const name of ['iptables', 'ip6tables'].flatMap((tool) => [tool, `${tool}-save`, `${tool}-restore`]))
    symlinkSync(`/usr/sbin/xtables-${variant}-multi`, join(folder, 'bin', name));
  const script = [
    `mount --bind ${folder}/etc /etc`,
    'mount -t tmpfs none /run',
    'ip tuntap add wire mode tun',
    'ip address add 192.0.2.1/24 dev wire',
    'ip address add 198.51.100.1/24 dev wire',
    'ip address add 2001:db8::1/64 dev lo nodad',
    'ip address add 192.0.2.1/32 dev lo',
    'ip address add 198.51.100.1/32 dev lo',
    'ip link set wire up',
    'ip link set lo up',
    'echo up',
    'read line',
  ].join(' && ');
  const child = spawn('unshare', ['--mount', '--net', 'sh', '-c', script]);
  holder = child;
  await once(child.stdout, 'data');
}

function onHost(command: readonly string[], input = ''): Promise<Ended> {
  return runProcess('nsenter', ['--mount', '--net', `--target=${holder.pid}`, ...command], input, {
    PATH: `${join(folder, 'bin')}:${process.env.PATH}`,
    DBUS_SYSTEM_BUS_ADDRESS: systemd.address,
    GFS2_SR_RUN_DIR: '/run/gfs2-iscsi-sr',
    GFS2_SR_XAPI_SOCKET: join(folder, 'xapi'),
  });
}

async function shell(script: string): Promise<string> {
  const { exitCode, stdout, stderr } = await onHost(['sh', '-ec', script]);
  expect({ exitCode, stderr }).toMatchObject({ exitCode: 0 });
  return stdout;
}

const command = (...words: readonly string[]): Promise<Ended> =>
  onHost(singleProcess('gfs2-sr', 'gfs2-sr', ...words));

/** Only host1 is real. */
function poolHost(number: number): FakeHost {
  const name = `host${number}`;
  return {
    name,
    uuid: `00000000-0000-4000-8000-00000000000${number}`,
    addresses: { management: `192.0.2.${number}`, storage: `198.51.100.${number}` },
    async plugin(call) {
      if (call === 'look') return JSON.stringify({ initiator: `iqn.2026-01.test:${name}`, lacks: [] });
      if (call === 'status') return JSON.stringify({ cluster: { mounts: [], lockspaces: [] } });
      if (call !== 'set-up' && call !== 'stop') return '{}';
      if (number !== 1) return JSON.stringify({ digest: 'same' });
      const request = `<methodName>${call}</methodName>`;
      const { stdout } = await onHost([...singleProcess('gfs2-sr-host', 'gfs2-sr-host'), request]);
      const answer = /<name>Value<\/name><value>(.*?)<\/value>/s.exec(stdout)?.[1];
      if (answer === undefined) throw new Error(stdout);
      return JSON.stringify({ ...JSON.parse(answer), digest: 'same' });
    },
  };
}

const onPool = (word: string): Promise<Ended> =>
  gfs2Sr(['pool', word], { GFS2_SR_XAPI_SOCKET: join(folder, 'xapi') });

async function passing(...packets: readonly string[]): Promise<readonly string[]> {
  const probe = join(import.meta.dirname, 'firewall-probe.py');
  const lines = await shell(`python3 ${probe} ${packets.map((packet) => `'${packet}'`).join(' ')}`);
  return lines.split('\n').slice(0, -1);
}

async function portChecks(): Promise<readonly string[]> {
  const { findings } = JSON.parse((await command('preflight', '--json')).stdout) as {
    findings: readonly { about: string; state: string }[];
  };
  return findings.flatMap(({ about, state }) => (/^port|^firewall/.test(about) ? `${about} ${state}` : []));
}

const saved = (name = 'iptables'): string => readFileSync(join(folder, 'etc/sysconfig', name), 'latin1');
const ofHost = (number: number): readonly string[] => [
  `198.51.100.${number} udp 5406`,
  `192.0.2.${number} sctp 21064`,
  `198.51.100.${number} sctp 21064`,
];
const others = ['192.0.2.2 udp 5407', '192.0.2.2 tcp 5405', '192.0.2.2 sctp 21065', ...ofHost(9)];

it.each(['legacy', 'nft'] as const)(
  'pool enable admits only the hosts of the pool, also after a restart of iptables (%s)',
  async (variant) => {
    await boot(variant);
    await shell(`${load}; iptables -A INPUT -p tcp --dport 999 -j DROP`);
    const before = await shell('iptables -S');
    expect(await portChecks()).toEqual(['port 5405/udp fine', 'port 21064/sctp fine']);
    expect(await passing(...ofHost(2))).toEqual([]);
    expect((await onPool('enable')).stderr).toMatch(
      /host1: opened 5405-5406\/udp and 21064\/sctp .*192\.0\.2\.2/,
    );
    expect(await passing(...ofHost(2), ...others)).toEqual(ofHost(2));
    expect(await portChecks()).toEqual(['port 5405/udp fine', 'port 5406/udp fine', 'port 21064/sctp fine']);
    const withoutOurs = (text: string): string => text.replace(/^.*gfs2-sr.*\n/gm, '');
    expect(withoutOurs(await shell('iptables -S'))).toBe(before);
    // The admin has not saved the rule for port 999.
    expect([withoutOurs(saved()), saved('ip6tables')]).toEqual([stock, stock]);
    expect(statSync(join(folder, 'etc/sysconfig/iptables')).mode & 0o777).toBe(0o600);
    await shell(`iptables -F; ${load}`);
    expect(await passing(...ofHost(2), ...others)).toEqual(ofHost(2));
  },
);

it('the ports follow the hosts of the pool, and pool disable closes them', async () => {
  await boot();
  const before = await shell(`${load}; iptables -S`);
  await onPool('enable');
  pool.hosts.splice(1, 1, poolHost(3));
  await onPool('enable');
  for (const step of ['true', load]) {
    await shell(step);
    expect(await passing(...ofHost(2), ...ofHost(3))).toEqual(ofHost(3));
  }
  expect(await onPool('disable')).toMatchObject({ exitCode: 0 });
  expect([await shell('iptables -S'), saved()]).toEqual([before, stock]);
});

it('a cluster without open ports gets them at its start, for IPv6 too, and the removal closes them', async () => {
  await boot();
  const nodes = [1, 2].map((id) => ({ id, name: `host${id}`, addresses: [`2001:db8::${id}`] }));
  const configuration = { name: 'pool', key: Buffer.alloc(256).toString('base64'), nodes };
  await onHost(singleProcess('gfs2-sr', 'gfs2-sr', 'cluster', 'set-up'), JSON.stringify(configuration));
  writeFileSync(join(folder, 'etc/sysconfig/ip6tables'), stock, 'latin1');
  const before = await shell(`${load}; ip6tables -S`);
  expect(await portChecks()).toEqual(['port 5405/udp fine', 'port 21064/sctp warning']);
  await command('cluster', 'start');
  expect(await passing('2001:db8::2 sctp 21064', '2001:db8::9 sctp 21064')).toEqual([
    '2001:db8::2 sctp 21064',
  ]);
  expect(saved('ip6tables')).toContain('2001:db8::2');
  // xapi saves all rules when it opens a port of its own.
  await shell(`ip6tables-save -c > /etc/sysconfig/ip6tables; ${closePorts}`);
  expect(await shell('ip6tables -S')).toBe(before);
  expect(await shell(`${load}; ip6tables -S`)).toBe(before);
});

it('a rule that the admin puts before ours stays there, and preflight names what it closes', async () => {
  await boot();
  await shell(load);
  await onPool('enable');
  await shell('iptables -I INPUT -s 203.0.113.0/24 -j DROP; iptables -I INPUT -s 192.0.2.2 -p sctp -j DROP');
  await shell('iptables-save > /etc/sysconfig/iptables');
  await onPool('enable');
  for (const step of ['true', load]) {
    await shell(step);
    expect(await passing('192.0.2.2 sctp 21064')).toEqual([]);
  }
  expect(await portChecks()).toEqual(['port 5405/udp fine', 'port 5406/udp fine', 'port 21064/sctp failed']);
});

it('a host without a firewall gets no rules', async () => {
  await boot();
  rmSync(join(folder, 'etc/sysconfig'), { recursive: true });
  const { exitCode, stderr } = await onPool('enable');
  expect([exitCode, stderr.includes('opened'), await shell('iptables-save')]).toEqual([0, false, '']);
});

it('pool enable fails, and saves nothing, if the kernel refuses the rules', async () => {
  await boot();
  await shell(load);
  rmSync(join(folder, 'bin/iptables-restore'));
  writeFileSync(join(folder, 'bin/iptables-restore'), '#!/bin/sh\necho fake has no sctp >&2; exit 2', {
    mode: 0o755,
  });
  const { exitCode, stderr } = await onPool('enable');
  expect([exitCode, saved()]).toEqual([1, stock]);
  expect(stderr).toMatch(/host1: The cluster's ports could not be changed.*fake has no sctp/s);
});
