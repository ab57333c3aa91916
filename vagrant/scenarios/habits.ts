import { strict as assert } from 'node:assert';
import { setTimeout as sleep } from 'node:timers/promises';
import { type LunName, scsiId } from '../lab/target.ts';
import type { Scenario } from './scenario.ts';
import { completeCluster, formCluster, startCluster, stopCluster } from './support/cluster.ts';
import { eventually } from './support/eventually.ts';
import { becomesHealthy } from './support/health.ts';
import { announcePath } from './support/new-path.ts';
import { countHeartbeatsInRestart } from './support/slow-restart.ts';
import { attachSr, detachSr } from './support/sr.ts';
import { temporarySr } from './support/temporary-sr.ts';

const lun: LunName = { target: 'pool', number: 1 };
const reservations = `/sys/kernel/config/target/core/iblock_0/${lun.target}-${lun.number}/pr`;
/** Seconds. The outage is longer than a host may lack a LUN that other hosts reach. */
const outage = 150;
const delay = 20;

export const habits: Scenario = {
  name: 'habits',
  letter: 'y',
  title: 'udev is busy, a clock steps, a watchdog is short, the array is away, and a host detaches',
  proves:
    'a host starts its cluster without udev, attaches an SR after its clock was set, hears of a new path from udev, and survives a stall and a slow restart of its monitor, and a long outage of the array; the array keeps registrations through a power loss after another host has detached',
  hosts: 2,
  async run(stage) {
    const { hosts, host, step, afterwards, vagrant } = stage;
    const [stays, leaves, target] = [host(1), host(2), vagrant.machine('target')];
    await step('a cluster without a fencing device', () => formCluster(hosts, 'storage'));
    afterwards(() => formCluster(hosts, 'power'));
    await step(`${leaves.name} starts its cluster while udev handles no events`, async () => {
      await stopCluster(leaves);
      // As at boot, dlm has no devices yet.
      await leaves.sh('modprobe -r gfs2 dlm; udevadm settle; test ! -e /dev/dlm-control; rm -rf /dev/misc');
      await leaves.exec(['udevadm', 'control', '--stop-exec-queue']);
      try {
        await startCluster(leaves);
        await completeCluster(hosts, 120);
      } finally {
        await leaves.exec(['udevadm', 'control', '--start-exec-queue']);
      }
      return 'quorate, and dlm runs';
    });
    await step(`${stays.name} starts its cluster in 2015, with a watchdog of 10 s`, async () => {
      await stopCluster(stays);
      // ipmi_watchdog has this timeout by default.
      await stays.sh('modprobe -r i6300esb && modprobe i6300esb heartbeat=10');
      await stays.exec(['date', '--set=2015-01-01']);
      try {
        await startCluster(stays);
        await completeCluster(hosts, 120);
      } finally {
        await stays.exec(['date', `--set=${new Date().toISOString()}`]);
      }
      return 'quorate, and the clock is right again';
    });
    const sr = await temporarySr(stage, stays, lun, 'the SR of scenario y');
    await attachSr(hosts, sr);

    await step(`udev on ${leaves.name} tells the monitor of a new path`, async () =>
      announcePath(leaves, scsiId(await stage.target.lun(lun))),
    );
    await step(`the monitor of ${stays.name} stalls for 15 s`, async () => {
      const boot = await stays.bootId();
      await eventually('a running watchdog', { within: 60 }, () =>
        stays.sh('grep -qx active /sys/class/watchdog/watchdog0/state'),
      );
      await stays.sh('systemctl kill -s STOP gfs2-sr-pool; sleep 15; systemctl kill -s CONT gfs2-sr-pool');
      assert.equal(await stays.bootId(), boot, `${stays.name} was reset, and was well`);
      return `not reset; its watchdog has ${(await stays.sh('cat /sys/class/watchdog/watchdog0/timeout')).trim()} s`;
    });

    await step(`the monitor of ${stays.name} restarts while systemd does not answer it`, async () => {
      const boot = await stays.bootId();
      const beating = await countHeartbeatsInRestart(stays, sr);
      assert.equal(beating, hosts.length, 'a host wrote no heartbeat while its monitor waited for systemd');
      await becomesHealthy(stays, sr);
      assert.equal(await stays.bootId(), boot, `${stays.name} was reset, and was well`);
      return 'its heartbeats continue meanwhile, and it is not reset';
    });

    await step(`the array is away for ${outage} s, and ${leaves.name} connects ${delay} s late`, async () => {
      const boots = await Promise.all(hosts.map((each) => each.bootId()));
      for (const { machine } of hosts) {
        afterwards(() => machine.heal('lab-storage'));
        await machine.cut('lab-storage', { carrier: 'kept' });
      }
      await sleep(outage * 1000);
      await stays.machine.heal('lab-storage');
      // Calls on the SR still wait, because the other host has locks that it cannot release.
      await eventually(`the sessions of ${stays.name}`, { within: 120 }, async () =>
        assert((await stays.sessions()).every(({ state }) => state === 'LOGGED_IN')),
      );
      await sleep(delay * 1000);
      for (const { machine } of hosts.slice(1)) await machine.heal('lab-storage');
      for (const each of hosts) await becomesHealthy(each, sr);
      assert.deepEqual(await Promise.all(hosts.map((each) => each.bootId())), boots, 'a host was reset');
      return 'no host is reset';
    });

    await step(`${leaves.name} detaches the SR`, async () => {
      await detachSr([leaves], sr);
      const { stdout } = await target.exec(['cat', `${reservations}/res_aptpl_active`]);
      assert.equal(stdout.trim(), 'APTPL Bit Status: Activated');
      return 'the target still keeps registrations through a power loss';
    });
  },
};
