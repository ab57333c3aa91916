/** The README's "Install", and the package's upgrade and removal. */
import assert from 'node:assert/strict';
import { globSync } from 'node:fs';
import { basename, join } from 'node:path';
import { eventually } from '../../../vagrant/scenarios/support/eventually.ts';
import { guestFolder, workFolder } from '../names.ts';
import { type Host, within } from '../pool.ts';
import type { Stage } from '../stage.ts';
import type { Step } from '../step.ts';

const built = join(import.meta.dirname, '../../../build/pool-test');

export const isInstalled = async (host: Host): Promise<boolean> =>
  (await host.sh('rpm -q gfs2-iscsi-sr > /dev/null && echo yes || true')) === 'yes';

/** Installs one of the two packages that `make pool-test` builds, and returns its version. */
async function install(host: Host, which: 'first' | 'next'): Promise<string> {
  const [file = ''] = globSync(join(built, which, '*.rpm'));
  await host.ssh.upload(file, workFolder, within * 1000);
  await host.sh(`cd ${workFolder}; trap 'rm -f *.rpm' EXIT; rpm -U gfs2-iscsi-sr-*.rpm`);
  const version = /^gfs2-iscsi-sr-(.+)-1\./.exec(basename(file))?.[1] ?? '';
  assert.equal((await host.run(['gfs2-sr', '--version'])).split('\n')[0], `gfs2-iscsi-sr ${version}`);
  return version;
}

/** Waits until `pool status` names no problem, and returns the hosts' versions. */
export function healthy({ pool }: Stage): Promise<readonly string[]> {
  return eventually('pool status names no problem', { within: within / 4, every: 5 }, async () => {
    const { hosts } = JSON.parse(await pool.entry.run(['gfs2-sr', 'pool', 'status', '--json'])) as {
      hosts: readonly { version: string; problem?: string }[];
    };
    const problem = hosts.find((host) => host.problem !== undefined)?.problem;
    if (problem !== undefined) throw new Error(problem);
    return hosts.map(({ version }) => version);
  });
}

/** Fails unless a LUN is there, and has neither an SR nor other data. */
export async function requireEmpty({ pool, options }: Stage, lun: string): Promise<void> {
  const output = await pool.entry.run(['gfs2-sr', 'probe', options.portals, options.target, lun]);
  assert.match(output, /\bnothing$/m, `The LUN ${lun} is not empty:\n${output}`);
}

/** All other steps need these. */
export const setUp: readonly Step[] = [
  {
    name: 'install',
    title: 'rpm -U and preflight pass on each host',
    async run({ pool }) {
      await pool.onAll(async (host) => {
        if (!(await isInstalled(host))) await install(host, 'first');
        await host.run(['gfs2-sr', 'preflight']);
        await host.run(['mkdir', '-p', guestFolder]);
        for (const name of ['kernel', 'ramdisk'])
          await host.ssh.upload(join(built, 'guest', name), guestFolder, within * 1000);
      });
    },
  },
  {
    name: 'enable',
    title: 'pool enable makes a cluster; preflight still passes',
    async run(stage) {
      await stage.pool.entry.run(['gfs2-sr', 'pool', 'enable']);
      await stage.pool.whole();
      await healthy(stage);
      await stage.pool.onAll((host) => host.run(['gfs2-sr', 'preflight']));
    },
  },
];

const readCacheModes = `device=/sys/dev/block/$(mountpoint -d "/run/sr-mount/$1")
cat $device/queue/write_cache
while [ ! -e $device/device ]; do device=$(ls -d $device/slaves/* | head -n 1); done
sg_modes --page=8 --dbd --raw /dev/\${device##*/} | od -An -tu1 -j10 -N1`;

export const create: readonly Step[] = [
  {
    name: 'probe',
    title: 'gfs2-sr probe and xe sr-probe-ext find the LUN',
    async run({ pool, options: { portals, target, lun } }) {
      assert.ok(
        (await pool.entry.run(['gfs2-sr', 'probe', portals])).includes(target),
        'The target is missing.',
      );
      const luns = await pool.xe('sr-probe-ext', {
        type: 'gfs2',
        'device-config:ips': portals,
        'device-config:iqns': target,
      });
      assert.ok(luns.includes(lun), 'The LUN is missing.');
    },
  },
  {
    name: 'sr-create',
    title: 'xe sr-create plugs the SR on all hosts',
    run: async (stage) => void (await stage.sr()),
  },
  {
    name: 'write-cache',
    title: "each host sends flushes to the SR's LUN, if that has a write cache",
    async run(stage) {
      const sr = await stage.sr();
      // This host then finds a LUN that is reserved, as after a boot.
      const late = stage.pool.after(stage.pool.entry);
      for (const uuid of await stage.pool.uuids('pbd', { 'sr-uuid': sr, 'host-uuid': late.uuid }))
        await stage.pool.xe('pbd-unplug', { uuid });
      await stage.plug(sr);
      const modes = await stage.pool.onAll(async (host) => {
        // The third byte of the caching page has the bit WCE (SBC-3).
        const [mode, flags] = (await host.sh(readCacheModes, sr)).split('\n');
        assert.equal(mode, (Number(flags) & 4) === 0 ? 'write through' : 'write back', `on ${host.name}`);
        return mode;
      });
      return modes[0];
    },
  },
];

export const upgrade: Step = {
  name: 'upgrade',
  title: 'rpm -U upgrades each host under a running guest',
  async run(stage) {
    const guest = await stage.guest();
    let version = '';
    for (const host of stage.pool.hosts) version = await guest.undisturbed(() => install(host, 'next'));
    assert.deepEqual(new Set(await healthy(stage)), new Set([version]));
    await guest.moveTo(stage.pool.after((await guest.running()).host));
    return `to ${version}`;
  },
};
