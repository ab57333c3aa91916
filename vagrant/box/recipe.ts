/** What the box is made of, and the hash that names it. */
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join, relative } from 'node:path';

/** The Debian release of the box. */
export const release = 'bookworm';

/** Its architecture. */
export const architecture = 'amd64';

/** The size of the root filesystem, in MiB; the image file holds only what is written. */
export const rootMebibytes = 8192;

/**
 * What a host has before it gets our package, by the reason that it is in: the tools that a dom0 has for itself. No
 * corosync, dlm, gfs2-utils, QEMU, fence agents, Node: an installation must bring what it needs.
 */
const hostGroups = {
  system: [
    'dbus',
    'e2fsprogs',
    'iproute2',
    'iputils-ping',
    'kmod',
    'less',
    'linux-image-amd64',
    'openssh-server',
    'procps',
    'systemd-sysv',
    'udev',
  ],
  storage: ['multipath-tools', 'nbd-client', 'open-iscsi', 'sg3-utils'],
  fencing: ['ipmitool'],
  neighbours: ['iptables', 'lvm2', 'mdadm', 'rsyslog'],
};

/** What testers need, which no program of a host finds (`/opt/lab`); Xen only in the scenario that starts it. */
const toolGroups = {
  storage: ['gfs2-utils', 'qemu-utils', 'sqlite3'],
  faults: ['nftables', 'psmisc'],
  xen: ['qemu-system-xen', 'xen-hypervisor-4.17-amd64', 'xen-utils-4.17', 'xenstore-utils'],
};

/** The Debian packages that are installed. */
export const hostPackages: readonly string[] = Object.values(hostGroups).flat();

/** Those that are only unpacked, into a folder of their own. */
export const toolPackages: readonly string[] = Object.values(toolGroups).flat();

/** Every file below some folders: its path, whether it may be run, and its bytes. */
function* contents(folder: string): Generator<readonly [string, boolean, Buffer]> {
  const names = readdirSync(folder, { recursive: true, encoding: 'utf8' }).sort();
  for (const name of names) {
    const path = join(folder, name);
    const status = statSync(path);
    if (status.isFile()) yield [relative(folder, path), (status.mode & 0o100) !== 0, readFileSync(path)];
  }
}

/**
 * Names a box by all that goes into it: 16 hexadecimal digits over the files of the recipe's own folder
 * (tests aside) and of a tester's folder. The packages' versions are not part of it: a box stays as it was
 * built until the recipe changes or somebody deletes it.
 */
export function recipeHash(recipeFolder: string, extraFolder?: string): string {
  const hash = createHash('sha256');
  const add = (folder: string, label: string) => {
    for (const [name, executable, bytes] of contents(folder)) {
      if (name.endsWith('.test.ts')) continue;
      hash.update(`${label}/${name}\0${executable ? 'x' : '-'}${bytes.length}\0`).update(bytes);
    }
  };
  add(recipeFolder, 'recipe');
  if (extraFolder !== undefined) add(extraFolder, 'extra');
  return hash.digest('hex').slice(0, 16);
}
