/** `gfs2-sr preflight` on hosts with a kernel, programs and a network of their own. */
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { isCommonName, judgeMultipath } from '../../cli/preflight/storage.ts';
import { type FakeUnit, startFakeSystemd } from '../support/fake-systemd.ts';
import { singleProcess } from '../support/installation.ts';
import { runProcess } from '../support/xapi.ts';

const kernelModules = ['gfs2', 'dlm', 'sctp', 'iscsi_tcp', 'nbd', 'loop', 'dm_multipath'];
const programs = ['corosync', 'dlm_controld', 'dlm_tool', 'nbd-client'];

interface Finding {
  readonly about: string;
  readonly state: string;
  readonly found: string;
  readonly mend?: string;
}

let folder: string;
let bus: string | undefined;
beforeEach(() => {
  bus = undefined;
  folder = mkdtempSync(join(tmpdir(), 'preflight-'));
  for (const name of kernelModules) mkdirSync(join(folder, 'sys/module', name), { recursive: true });
  mkdirSync(join(folder, 'bin'));
  for (const name of programs) symlinkSync('/bin/true', join(folder, 'bin', name));
  writeFileSync(join(folder, 'name'), 'InitiatorName=iqn.2018-03.com.example:b13f9c5b\n');
});
afterEach(() => rmSync(folder, { recursive: true }));

/** Looks at the host again after each of some commands. */
async function look(...commands: readonly string[]) {
  const script = ['ip link set lo up', ...commands]
    .map((command) => `{ ${command}\n} >&2; "$@" || echo "exit code $?"`)
    .join('\n');
  const { stdout, stderr } = await runProcess(
    'unshare',
    [
      '--mount',
      '--net',
      'sh',
      '-c',
      script,
      'sh',
      ...singleProcess('gfs2-sr', 'gfs2-sr', 'preflight', '--json'),
    ],
    '',
    {
      PATH: `${join(folder, 'bin')}:${process.env.PATH}`,
      GFS2_SR_SYS_DIR: join(folder, 'sys'),
      GFS2_SR_INITIATOR_NAME_FILE: join(folder, 'name'),
      GFS2_SR_INVENTORY_FILE: join(folder, 'inventory'),
      ...(bus === undefined ? {} : { DBUS_SYSTEM_BUS_ADDRESS: bus }),
    },
  );
  const lines = stdout.trimEnd().split('\n');
  return lines.flatMap((line, index) => {
    if (line.startsWith('exit code')) return [];
    const { ready, findings } = JSON.parse(line) as { ready: boolean; findings: readonly Finding[] };
    // What is not fine says what to do.
    expect(findings.filter(({ state, mend }) => (state === 'fine') !== (mend === undefined))).toEqual([]);
    expect(lines[index + 1] === 'exit code 1').toBe(!ready);
    return [{ ready, failed: findings.filter(({ state }) => state === 'failed'), stderr }];
  });
}

it('a host that has everything can take part, also with warnings', async () => {
  const [host] = await look();
  expect(host).toMatchObject({ ready: true, failed: [] });
});

it('what a host lacks is named, each with what mends it', async () => {
  rmSync(join(folder, 'sys/module/gfs2'), { recursive: true });
  rmSync(join(folder, 'bin/corosync'));
  writeFileSync(join(folder, 'name'), 'InitiatorName=iqn.2018-03.com.example:localhost\n');
  const [host] = await look();
  expect(host?.failed.map(({ about }) => about).toSorted()).toEqual(['iSCSI name', 'module gfs2', 'package']);
});

it.each<[string, FakeUnit | undefined, string | undefined]>([
  ['runs', ['loaded', 'active', 'running'], undefined],
  ['is stopped', ['loaded', 'inactive', 'dead'], 'systemctl enable --now xapi-storage-script.service'],
  ['is not installed', undefined, 'install xapi-storage-script && systemctl enable --now'],
])("a host of xapi needs xapi's caller of plugins, which %s", async (_state, unit, fix) => {
  writeFileSync(join(folder, 'inventory'), "PRODUCT_BRAND='XCP-ng'\nPRODUCT_VERSION='8.3.0'\n");
  await using systemd = await startFakeSystemd({
    units: unit ? { 'xapi-storage-script.service': unit } : {},
  });
  bus = systemd.address;
  const [host] = await look();
  const lack = host?.failed.find(({ about }) => about === 'xapi-storage-script');
  expect(lack?.mend).toEqual(fix === undefined ? undefined : expect.stringContaining(fix));
});

it('a firewall keeps the hosts of a cluster of another tool from each other, until what is said is done', async () => {
  const rules = [
    '-N RH-Firewall-1-INPUT',
    '-A INPUT -j RH-Firewall-1-INPUT',
    '-A RH-Firewall-1-INPUT -i lo -j ACCEPT',
    '-A RH-Firewall-1-INPUT -p icmp --icmp-type any -j ACCEPT',
    '-A RH-Firewall-1-INPUT -p udp -m udp --dport 67 -i xenapi -j ACCEPT',
    '-A RH-Firewall-1-INPUT -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT',
    '-A RH-Firewall-1-INPUT -m conntrack --ctstate NEW -m tcp -p tcp --dport 22 -j ACCEPT',
    '-A RH-Firewall-1-INPUT -j REJECT --reject-with icmp-host-prohibited',
  ];
  const etc = join(folder, 'corosync');
  mkdirSync(etc);
  writeFileSync(join(etc, 'authkey'), '');
  writeFileSync(join(etc, 'corosync.conf'), 'ring0_addr: 192.0.2.1\nring0_addr: 192.0.2.2\n');
  const closing = [
    `mount -t overlay -o lowerdir=${folder}:/etc none /etc`,
    ...rules.map((rule) => `iptables ${rule}`),
  ].join(' && ');
  const [, closed] = await look(closing);
  expect(closed?.failed.map(({ about }) => about)).toEqual(['port 5405/udp', 'port 21064/sctp']);
  const [, , opened] = await look(closing, closed?.failed.map(({ mend }) => mend).join('\n') ?? '');
  expect(opened?.failed).toEqual([]);
  // Whom such a rule lets in is not known here.
  const [, , some] = await look(closing, 'iptables -I INPUT -i eth1 -j ACCEPT');
  expect(some?.failed.map(({ found }) => found)).toEqual([
    expect.stringContaining('cannot be found out'),
    expect.stringContaining('cannot be found out'),
  ]);
});

it('settings of multipathd that keep an SR from its paths are told from those that do not', () => {
  const settings = (blacklist: string, more = ''): string =>
    `defaults {\n\tuser_friendly_names "no"\n${more}}\nblacklist {\n\tdevnode "${blacklist}"\n}\nblacklist_exceptions {\n}\n`;
  const judge = (text: string) => judgeMultipath(text, true).map(({ state }) => state);
  expect(judge(settings('^(ram|raw|loop|fd|md|dm-|sr|scd|st)[0-9]'))).toEqual([]);
  expect(judge(settings('*'))).toEqual(['failed']);
  expect(judge(settings('.*'))).toEqual(['failed']);
  expect(judge(settings('^nbd', '\tconfig_dir "/elsewhere"\n'))).toEqual(['failed']);
  expect(judge(settings('^nbd').replace('"no"', '"yes"'))).toEqual(['warning']);
});

it('an iSCSI name is common where nothing in it is of one host', () => {
  const names = [
    'iqn.2018-03.com.example:b13f9c5b',
    'iqn.1993-08.org.debian:01:17c8b8c18677',
    'naa.52004567ba64678d',
  ];
  expect(names.filter(isCommonName)).toEqual([]);
  expect(isCommonName('iqn.1994-05.com.redhat:client')).toBe(true);
  expect(isCommonName('iqn.2001-04.com.example')).toBe(true);
});
