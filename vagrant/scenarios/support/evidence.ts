/** What is kept of a lab in which something went wrong. */
import { copyFileSync, cpSync, existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { place } from '../../lab/place.ts';
import type { InfrastructureError, Machine, Vagrant } from '../../lib/index.ts';

/** All of a host's state, none of which asks a filesystem that may hang; secrets are in none of it. */
const hostState = [
  'uptime',
  'cat /proc/self/mounts',
  'dmesg',
  'gfs2-sr cluster status',
  'corosync-quorumtool -s',
  'corosync-cmapctl -m stats',
  'dlm_tool status -v',
  'dlm_tool ls',
  'dlm_tool dump',
  'cat /etc/dlm/dlm.conf',
  'grep -r . /sys/fs/gfs2/*/withdraw /sys/fs/gfs2/*/lock_module/jid',
  'iscsiadm -m session -P 3',
  'multipath -ll',
  'lsblk -o NAME,SIZE,TYPE,WWN,MOUNTPOINTS',
  'losetup --list',
  'dmsetup info --columns',
  'iptables-save --counters',
  'ls -lR /run/gfs2-iscsi-sr',
  'ps -eo pid,ppid,stat,wchan:32,etimes,args',
  'systemctl --no-pager --failed',
  'for pid in $(ps -eo pid=,stat= | awk \'$2 ~ /D/ {print $1}\'); do echo "$pid"; cat /proc/$pid/stack; done',
];

/** Where hosts that have none of their own find the cluster's commands. */
const carried = '/usr/libexec/gfs2-iscsi-sr/carried/spare';

const targetState = [
  'dmesg',
  'cat /etc/lab-target/luns',
  'dmsetup table',
  'grep -r . /sys/kernel/config/target/iscsi/*/fabric_statistics',
  'grep -r . /sys/kernel/config/target/iscsi/*/tpgt_*/acls/*/info',
  'grep -r . /sys/kernel/config/target/core/iblock_0/*/pr',
  "ss -tn 'sport = :3260'",
];

/** Fills a new folder below `into`, and gives its path. Never fails: a lab like that is not in order. */
export async function keepEvidence(
  vagrant: Vagrant,
  machines: readonly string[],
  into: string,
  name: string,
): Promise<string> {
  const folder = newFolder(into, name);
  for (const file of [place.fenceLog, place.libvirtdLog])
    if (existsSync(file)) copyFileSync(file, join(folder, basename(file)));
  await Promise.all(
    machines.map(async (machine) => {
      await vagrant.machine(machine).collectLogs(folder);
      if (machine !== 'target') await keepSyslog(vagrant.machine(machine), folder);
      await keepState(vagrant.machine(machine), machine === 'target' ? targetState : hostState, folder);
    }),
  );
  return folder;
}

/** Keeps what there is of a lab whose machines do not answer, and gives the folder's path. */
export function keepConsoles({ message, details }: InfrastructureError, into: string): string {
  const folder = newFolder(into, 'lab');
  writeFileSync(join(folder, 'failure.txt'), `${message}\n\n${details}\n`);
  if (existsSync(place.libvirtdLog)) copyFileSync(place.libvirtdLog, join(folder, 'libvirtd.log'));
  if (existsSync(place.console)) cpSync(place.console, folder, { recursive: true });
  return folder;
}

function newFolder(into: string, name: string): string {
  const folder = join(into, `${new Date().toISOString().replaceAll(':', '').slice(0, 17)}-${name}`);
  mkdirSync(folder, { recursive: true });
  return folder;
}

/** The journal of a host is empty. These files also have the lines from before its last reset. */
async function keepSyslog(machine: Machine, folder: string): Promise<void> {
  for (const name of ['daemon.log', 'kern.log', 'user.log']) {
    const text = await machine
      .exec(['tail', '--bytes=2M', `/var/log/${name}`], { timeout: 30_000 })
      .then(({ stdout }) => stdout, String);
    writeFileSync(join(folder, `${machine.name}-${name}`), text);
  }
}

async function keepState(machine: Machine, commands: readonly string[], folder: string): Promise<void> {
  const script = commands
    .map(
      (command) => `printf '\\n==== %s\\n' ${quote(command)}; timeout -k 1 10 bash -c ${quote(command)} 2>&1`,
    )
    .join('\n');
  const text = await machine
    .exec(['bash', '-s'], { input: `PATH=$PATH:${carried}\n${script}`, timeout: 60_000, expect: 'any' })
    .then(({ stdout }) => stdout)
    .catch((error: unknown) => String(error));
  writeFileSync(join(folder, `${machine.name}-state.txt`), text);
}

function quote(text: string): string {
  return `'${text.replaceAll("'", `'\\''`)}'`;
}
