/** Sets up the lab's hosts: their initiator names, the habits of dom0, the package, and the fence agent. */
import { globSync, readFileSync, statSync } from 'node:fs';
import { copyFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Machine } from '../lib/index.ts';
import { fenceToken } from './fence.ts';
import { adoptHabits } from './habits.ts';
import { attachNewDisk } from './new-disk.ts';
import { place } from './place.ts';
import { initiatorName } from './target.ts';

/** `make lab-install` builds the package here. */
const ownPackages = join(import.meta.dirname, '../../build/lab-package');
const diskTarget = 'vdz';
const diskSerial = 'lab-package';

/**
 * Sets up hosts in parallel. Can be repeated, but only while they have no cluster, sessions or mounts.
 *
 * @throws CommandFailure, CommandTimeout, InfrastructureError
 */
export async function setUpHosts(machines: readonly Machine[]): Promise<void> {
  await copyPackage();
  await Promise.all(machines.map(setUpHost));
}

async function setUpHost(machine: Machine): Promise<void> {
  const agent = readFileSync(join(import.meta.dirname, 'host/fence_lab'), 'utf8');
  await machine.exec(['sh', '-c', 'cat >/usr/sbin/fence_lab; chmod 0755 /usr/sbin/fence_lab'], {
    input: agent,
  });
  await machine.exec(
    [
      'sh',
      '-c',
      'umask 077; read -r token; echo "$token" >/etc/lab-fence-token; cat >/etc/iscsi/initiatorname.iscsi',
    ],
    { input: `${fenceToken()}\nInitiatorName=${initiatorName(machine.name)}\n` },
  );
  // Restart iscsid, because it reads the name only at its start. All machines start with the same name from the box.
  await machine.exec([
    'sh',
    '-c',
    'systemctl stop iscsid.socket iscsid.service; systemctl start iscsid.socket',
  ]);
  await adoptHabits(machine);
  await installPackage(machine);
}

/** Installs or upgrades the package on a host, as an admin would do it. Running processes keep the old version. */
export async function installPackage(machine: Machine): Promise<void> {
  // Attach the package as a disk. A copy by ssh takes ten times as long on an emulated processor, because of its encryption.
  const { disk, device } = await attachNewDisk(machine, {
    path: place.package,
    target: diskTarget,
    serial: diskSerial,
    cache: 'writeback',
    readOnly: true,
  });
  const script = [
    'set -e',
    'head -c "$2" "$1" >/var/tmp/gfs2-iscsi-sr.deb',
    'dpkg -i /var/tmp/gfs2-iscsi-sr.deb',
    'rm /var/tmp/gfs2-iscsi-sr.deb',
    // A test may cut the power at any time after this.
    'sync --file-system /usr',
  ].join('\n');
  const words = ['sh', '-c', script, 'sh', device, String(statSync(place.package).size)];
  try {
    await machine.exec(words, { timeout: 600_000 });
  } finally {
    await machine.detachDisk(disk);
  }
}

/** Copies the built package into the lab. It is not compressed, because emulated processors unpack slowly. */
export async function copyPackage(packages = ownPackages): Promise<void> {
  const [deb] = globSync(join(packages, '*.deb'));
  if (deb === undefined)
    throw new Error(`There is no package in ${packages}: build it with make build/lab-package/.built.`);
  await copyFile(deb, place.package);
}
