import { strict as assert } from 'node:assert';
import type { LunName } from '../lab/target.ts';
import type { Scenario, Stage } from './scenario.ts';
import { formCluster, stopCluster } from './support/cluster.ts';
import { becomeDom0 } from './support/dom0.ts';
import { eventually } from './support/eventually.ts';
import { stopGcTimers } from './support/gc-timers.ts';
import type { Host } from './support/host.ts';
import type { Volume } from './support/smapi.ts';
import { type ActiveDisk, activate, attachSr, detachSr, type Sr } from './support/sr.ts';
import { createVolume, temporarySr } from './support/temporary-sr.ts';
import { guestDisk, XenGuest } from './support/xen-guest.ts';

const lun: LunName = { target: 'pool', number: 1 };
const mebibyte = 2 ** 20;
/** Mebibytes of the LUN, of the disk, and of its data. */
const [lunSize, diskSize, data] = [512, 2040, 32];
const nights = 30;
const trim = `blkdiscard -o ${data * mebibyte} -l ${(diskSize - data) * mebibyte} /dev/xvda`;

interface Vm {
  readonly dom0: Host;
  readonly sr: Sr;
  readonly volume: Volume;
  readonly guest: XenGuest;
  readonly disk: ActiveDisk;
}

export const nightly: Scenario = {
  name: 'nightly',
  title: 'a guest trims, is backed up every night, and fills its SR',
  proves: `after ${nights} nights its images take at most 1.2 times its data; on the full SR it continues when a snapshot is destroyed; paused with a waiting discard, it is shut down while another VM starts`,
  hosts: 2,
  minutes: 90,
  async run(stage) {
    const { hosts, host, target, afterwards } = stage;
    const dom0 = host(2);
    // The daemons of an emulated dom0 take over half of one processor, so it gets two.
    await becomeDom0(stage, dom0, 2);
    afterwards(() => stopCluster(host(1)));
    // An emulated dom0 starts its dlm so late that a power switch would fence it.
    await stage.step('a cluster that fences by the storage', () => formCluster(hosts, 'storage', 30_000));
    await stopGcTimers(stage);
    const { mebibytes } = await target.lun(lun);
    afterwards(() => target.resize(lun, mebibytes));
    await target.resize(lun, lunSize);
    const sr = await temporarySr(stage, host(1), lun, 'the SR of scenario nightly', 'qcow2');
    await attachSr(hosts, sr);
    const first = await startVm(stage, dom0, sr, 'first');
    await fillAndEmpty(stage, first);
    const second = await shutDownPaused(stage, first);
    await backUpNightly(stage, second);
    await second.guest.destroy();
    await second.disk.deactivate();
    await detachSr(hosts, sr);
  },
};

function write(start: number, mebibytes: number): string {
  return `yes "$(date)" | dd of=/dev/xvda bs=1048576 seek=${start} count=${mebibytes} iflag=fullblock conv=fsync,notrunc 2>/dev/null`;
}

async function startVm({ afterwards }: Stage, dom0: Host, sr: Sr, name: string): Promise<Vm> {
  const volume = await createVolume(dom0, sr, name, diskSize);
  const guest = await XenGuest.start(dom0, name);
  const disk = await activate(dom0, volume, await guest.domain());
  afterwards(() =>
    guest
      .destroy()
      .then(disk.deactivate)
      .catch(() => {}),
  );
  await guest.plug(guestDisk(disk, 'xvda', 'phy'));
  return { dom0, sr, volume, guest, disk };
}

async function collect({ dom0, sr }: Vm): Promise<string> {
  return (await dom0.exec(['gfs2-sr', 'gc', 'run', sr.uuid], { timeout: 600_000 })).stdout.trim();
}

async function digest({ guest }: Vm): Promise<string> {
  return await guest.run(`dd if=/dev/xvda bs=1048576 count=${data} 2>/dev/null | md5sum`);
}

async function backUpNightly({ host, step }: Stage, vm: Vm): Promise<void> {
  const { dom0, sr, volume, guest } = vm;
  const snapshot = (): Promise<Volume> => dom0.call('Volume.snapshot', { sr: sr.uuid, key: volume.key });
  await guest.run(write(0, data));
  let last = await snapshot();
  for (let night = 1; night <= nights; night++) {
    await step(`night ${night}`, async () => {
      await guest.run(`${write(night, 1)} && ${write(data + 50 * night, 1)} && ${trim}`);
      const next = await snapshot();
      await host(1).call('Volume.destroy', { sr: sr.uuid, key: last.key });
      last = next;
      const before = night === nights ? await digest(vm) : undefined;
      assert.match(await collect(vm), /: 1 images merged$/);
      if (before !== undefined) assert.equal(await digest(vm), before);
      const taken =
        Number.parseInt(await dom0.sh('du -sk "$1/images"', [dom0.mountPoint(sr.uuid)]), 10) / 1024;
      assert(taken <= 1.2 * data, `the images take ${taken} MiB`);
      return `the images take ${(taken / data).toFixed(2)} times the data`;
    });
  }
}

/** Takes the free space down to the limit for a pause. */
async function fillSr({ dom0, sr }: Vm): Promise<void> {
  const { free_space: free, total_space: total } = await dom0.call('SR.stat', { sr: sr.uuid });
  const bytes = free - total / 16n + 2n * BigInt(mebibyte);
  await dom0.exec(['fallocate', '-l', String(bytes), `${dom0.mountPoint(sr.uuid)}/ballast-${Date.now()}`], {
    timeout: 600_000,
  });
  await eventually('the pause', { within: 180 }, async () =>
    assert.match((await dom0.call('SR.stat', { sr: sr.uuid })).health[1], /paused on this host/),
  );
}

async function fillAndEmpty({ host, step }: Stage, vm: Vm): Promise<void> {
  const { dom0, sr, volume, guest } = vm;
  await step('the SR gets full, and the admin destroys the snapshot', async () => {
    await guest.run(write(0, data));
    await dom0.call('Volume.snapshot', { sr: sr.uuid, key: volume.key });
    await guest.run(write(0, data));
    const before = await digest(vm);
    await fillSr(vm);
    await guest.run(`(for i in 1 2 3 4; do ${write(data, 1)}; done && touch /run/written) &`);
    await collect(vm);
    await guest.run('[ ! -e /run/written ]');
    const [, advice = ''] = (await dom0.call('SR.stat', { sr: sr.uuid })).health;
    const [, key] = /destroy the snapshot .*? \((\S+)\)/.exec(advice) ?? [];
    assert(key !== undefined, advice);
    await host(1).call('Volume.destroy', { sr: sr.uuid, key });
    const said = await collect(vm);
    await guest.run('until [ -e /run/written ]; do sleep 1; done');
    assert.equal(await digest(vm), before);
    return `${said}; the guest continues`;
  });
}

/** Answers the other VM. */
async function shutDownPaused(stage: Stage, vm: Vm): Promise<Vm> {
  const { dom0, sr, volume, guest, disk } = vm;
  let other: Vm | undefined;
  await stage.step('the paused VM is shut down while a discard waits, and another VM starts', async () => {
    await fillSr(vm);
    await guest.run(`(while ${trim}; do :; done) &`);
    const domain = await guest.domain();
    await dom0.sh(
      'sleep 5; vm=$(xenstore-read "/local/domain/$1/vm"); gfs2-sr vm drain "$(basename "$vm")"',
      [domain],
      { timeout: 300_000 },
    );
    const inFlight = await dom0.sh('cat "/sys/class/block/$(basename "$(readlink -f "$1")")/inflight"', [
      disk.device,
    ]);
    assert.doesNotMatch(inFlight, /[1-9]/);
    // As xenopsd shuts a disk down by force, after its hook.
    await dom0.sh(
      'xenstore-write "/local/domain/0/backend/vbd/$1/51712/online" 0; xenstore-rm "/local/domain/$1/device/vbd/51712"',
      [domain],
    );
    other = await startVm(stage, dom0, sr, 'second');
    await other.guest.run('dd if=/dev/xvda of=/dev/null count=8 2>/dev/null');
    await guest.destroy();
    await disk.deactivate();
    await dom0.call('Volume.destroy', { sr: sr.uuid, key: volume.key });
    await dom0.sh('rm "$1"/ballast-*', [dom0.mountPoint(sr.uuid)], { timeout: 300_000 });
    return 'the other VM reads its disk; the first disk is released';
  });
  return other as Vm;
}
