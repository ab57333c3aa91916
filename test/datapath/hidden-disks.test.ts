/** The real LVM and udev do not read a guest's disk. They run with a /dev and settings of their own. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, realpathSync, truncateSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { expect, it } from 'vitest';
import { singleProcess } from '../support/installation.ts';
import { attachLoop } from '../support/loop-devices.ts';
import { Host, loopsBelow, useFolder } from './host.ts';

const folder = useFolder();
const packaging = join(import.meta.dirname, '../../packaging');
const lvmFile = (name: string): string => join(folder.path, 'etc/lvm', name);

function hideDisks(step: 'install' | 'remove'): void {
  execFileSync(join(packaging, 'package/hide-disks'), [step, folder.path]);
}

/** Gives LVM the settings of a dom0. */
function writeSettings(filter = '"r|/dev/nbd|"'): void {
  mkdirSync(lvmFile('master'), { recursive: true });
  for (const name of ['lvm.conf', 'master/lvm.conf'])
    writeFileSync(lvmFile(name), `devices {\nobtain_device_list_from_udev = 0\nfilter = [ ${filter} ]\n}\n`);
}

/** Runs a script on a host that has only some loop devices, and the links of one disk. */
function onHost(devices: readonly string[], key: string, script: string): string {
  const steps = [
    'mount -t tmpfs none /run',
    'mkdir -p /run/dev/gfs2-sr-hidden /run/udev/rules.d',
    `cp -a /dev/null /dev/urandom ${devices.join(' ')} /run/dev`,
    `[ ! -d /dev/gfs2-sr-hidden/${key} ] || cp -a /dev/gfs2-sr-hidden/${key} /run/dev/gfs2-sr-hidden`,
    'mount --bind /run/dev /dev',
    `mount --bind ${lvmFile('')} /etc/lvm`,
    script,
  ];
  return execFileSync('unshare', ['--mount', '--net', 'sh', '-ec', steps.join('\n')], {
    encoding: 'utf8',
    stdio: 'pipe',
    timeout: 60_000,
  });
}

function newImage(name: string): string {
  const image = join(folder.path, name);
  writeFileSync(image, '');
  truncateSync(image, 16 * 1024 * 1024);
  return image;
}

it("LVM and udev read the host's own loop device, but not that of a guest", async () => {
  writeSettings();
  const host = new Host(join(folder.path, 'host'));
  const uri = `raw+file://${newImage('guest.raw')}`;
  const link = await host.device(uri);
  await host.call('Datapath.activate', { uri, domain: '1' });
  const guest = realpathSync(link);
  const own = attachLoop(newImage('own.raw'));
  folder.undo.push(() => {
    for (const loop of loopsBelow(folder.path)) execFileSync('losetup', ['--detach', loop]);
  });
  const run = (script: string): string => onHost([guest, own], basename(link), script);
  run(`lvm vgcreate --driverloaded n guest ${guest}; lvm vgcreate --driverloaded n own ${own}`);
  const groups = (): readonly string[] =>
    run(
      'for f in /etc/lvm /etc/lvm/master; do LVM_SYSTEM_DIR=$f lvm vgs --driverloaded n --noheadings -o name; done',
    )
      .trim()
      .split(/\s+/);
  const probed = (prepare: string): readonly string[] =>
    [guest, own].filter((device) =>
      run(`${prepare}; udevadm test --action=change /sys/block/${basename(device)}`).includes('LVM2_member'),
    );
  expect(groups()).toEqual(['guest', 'own', 'guest', 'own']);
  hideDisks('install');
  expect(groups()).toEqual(['own', 'own']);
  expect(probed('true')).toEqual([guest, own]);
  expect(probed(`cp ${packaging}/carried/11-*.rules /run/udev/rules.d`)).toEqual([own]);
  // The admin's own filter still counts.
  writeSettings(`"r|^${own}$|"`);
  expect(groups()).toEqual(['']);
  await host.call('Datapath.detach', { uri, domain: '1' });
  expect(existsSync(`/dev/gfs2-sr-hidden/${basename(link)}`)).toBe(false);
});

it("udev starts no program for xapi's NBD devices, which would keep them open", () => {
  writeSettings();
  const startsProgram = (path: string): boolean => {
    const [name, type] = [basename(path), path.includes('/') ? 'partition' : 'disk'];
    // A fake sysfs, because the kernel may lack NBD.
    const steps = [
      'mount -t tmpfs none /sys',
      `mkdir -p /sys/class/block /sys/devices/${path}`,
      `cd /sys/devices/${path}`,
      `printf 'DEVNAME=${name}\\nDEVTYPE=${type}\\n' > uevent`,
      'ln -s /sys/class/block subsystem',
      `cp ${packaging}/carried/11-*.rules /run/udev/rules.d`,
      'SYSTEMD_DEVICE_VERIFY_SYSFS=0 udevadm test --action=change "$PWD" 2>&1',
    ];
    return onHost([], 'none', steps.join('\n')).includes('set /dev/gfs2-sr-hidden');
  };
  const ours = ['nbd1000', 'nbd12345', 'nbd1000/nbd1000p1'];
  expect(['nbd0', 'nbd23', 'nbd999', 'nbd100/nbd100p1', ...ours].filter(startsProgram)).toEqual(ours);
});

it.each([
  'local {\n\t# filter = [ "a|.*|" ]\n}\n',
  'devices {\n\tglobal_filter = [ "r|/dev/sdy|" ]\n}\n',
  'devices {\n\tfilter=["r|/dev/sdy|",\n"r|/dev/sdz|"]\n}\n',
  'devices { filter = [\n"r|/dev/sdy|" ] }\n',
  'devices/filter = [ "r|/dev/sdy|" ]\n',
])("the filter joins the admin's lvmlocal.conf once, and the removal restores it: %j", (text) => {
  writeSettings();
  writeFileSync(lvmFile('lvmlocal.conf'), text);
  const patterns = (): readonly string[] =>
    Array.from(onHost([], 'none', 'lvm dumpconfig devices/filter').matchAll(/"[^"]*"/g), String);
  const before = patterns();
  hideDisks('install');
  hideDisks('install');
  expect(patterns()).toEqual(['"r|^/dev/gfs2-sr|"', ...before]);
  hideDisks('remove');
  expect(readFileSync(lvmFile('lvmlocal.conf'), 'utf8')).toBe(text);
  expect(existsSync(lvmFile('master/lvmlocal.conf'))).toBe(false);
});

it("preflight warns while LVM reads guests' disks", () => {
  const preflight = `${singleProcess('gfs2-sr', 'gfs2-sr', 'preflight').join(' ')} || true`;
  const state = (): string | undefined => /^LVM +(\w+)/m.exec(onHost([], 'none', preflight))?.[1];
  writeSettings();
  expect(state()).toBe('warning');
  hideDisks('install');
  expect(state()).toBe('fine');
  writeSettings('"a|.*|"');
  expect(state()).toBe('warning');
});
