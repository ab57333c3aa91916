import { strict as assert } from 'node:assert';
import { type LunName, scsiId } from '../lab/target.ts';
import type { Scenario, Stage } from './scenario.ts';
import { formCluster } from './support/cluster.ts';
import type { Host } from './support/host.ts';
import { faults, type Loss, loseHost, powerCut } from './support/lose-host.ts';
import { logInOutside, logOutOutside } from './support/outside-sessions.ts';
import type { ProbeRow } from './support/smapi.ts';
import { attachSr, detachSr, type Sr } from './support/sr.ts';
import { temporarySr } from './support/temporary-sr.ts';
import { tracesOn } from './support/traces.ts';

const lun: LunName = { target: 'pool', number: 1 };
const otherLun: LunName = { target: 'pool', number: 2 };
/** Mebibytes that the LUN gets. */
const more = 1024;

export const hba: Scenario = {
  name: 'hba',
  letter: 'x',
  title: 'an SR on a LUN that the hosts see already loses a host',
  proves:
    'provider=hba finds the LUN, offers no disk that the host uses, and shares an SR over sessions that it has not made; a lost host is fenced on all paths; the SR grows; SR.detach leaves sessions and disks as they were',
  hosts: 2,
  async run(stage) {
    const { hosts, host, target, step, afterwards } = stage;
    await step('a cluster without a fencing device', () => formCluster(hosts, 'storage'));
    afterwards(() => formCluster(hosts, 'power'));
    afterwards(() => logOutOutside(hosts));
    await step('sessions that no plugin has made', async () => {
      await logInOutside(hosts);
      const sessions = await host(1).sessions();
      return `${sessions.length} on each host, with multipathd`;
    });
    const before = await connectionsOf(hosts);
    await probeDisks(stage);
    const { mebibytes } = await target.lun(lun);
    afterwards(() => target.resize(lun, mebibytes));
    const sr = await temporarySr(stage, host(1), lun, 'the SR of scenario x', 'raw', 'hba');
    const losses: Loss[] = [];
    for (const fault of [powerCut, ...faults.filter(({ what }) => what === 'stands still')])
      losses.push(await loseHost(stage, sr, fault));
    await growLun(stage, sr, mebibytes + more);
    await step('SR.detach on all hosts', async () => {
      await detachSr(hosts, sr);
      assert.deepEqual(await connectionsOf(hosts), before);
      return 'sessions, records and disks are as they were';
    });
    await step('all losses', async () =>
      losses
        .map(
          ({ what, activeAfter, blocks }) =>
            `${what}: elsewhere after ${activeAfter.toFixed(0)} s, ${blocks} blocks`,
        )
        .join('; '),
    );
  },
};

/** What a host has of the target, and what is noted of SRs; without the maps, which multipathd keeps. */
async function connectionsOf(hosts: readonly Host[]): Promise<readonly (readonly string[])[]> {
  const traces = await Promise.all(hosts.map(tracesOn));
  // A host that was lost may have given its disks other names.
  return traces.map((lines) =>
    lines.filter((line) => !line.startsWith('map ')).map((line) => line.replace(/^disk sd.*/, 'disk')),
  );
}

/** One LUN is mounted by the host itself, and others are free. */
async function probeDisks({ host, target, step }: Stage): Promise<void> {
  const prober = host(1);
  const used = scsiId(await target.lun(otherLun));
  await target.erase(lun);
  await target.erase(otherLun);
  await step(`SR.probe on ${prober.name}, which has mounted LUN ${otherLun.number}`, async () => {
    const [disk = ''] = await prober.paths(used);
    // Where multipathd has taken the LUN, it can be used by its map alone.
    const mount =
      'device=/dev/$1; for map in /sys/block/$1/holders/dm-*; do [ ! -e "$map" ] || device=/dev/$(basename "$map"); done; ' +
      'mkfs.ext4 -q "$device"; mount "$device" /mnt';
    await prober.sh(mount, [disk], { timeout: 120_000 });
    try {
      const rows = await prober.call('SR.probe', { configuration: { provider: 'hba' } });
      const free = find(rows, scsiId(await target.lun(lun)));
      const mounted = find(rows, used);
      assert.equal(free.complete, true, JSON.stringify(free.extra_info));
      assert.equal(free.extra_info.carries, 'nothing');
      assert.equal(free.extra_info.paths?.split(' ').length, (await prober.sessions()).length);
      assert.equal(mounted.complete, false);
      assert.match(mounted.extra_info.problem ?? '', /the mount at \/mnt/);
      return `${rows.length} LUNs; of the mounted one: ${mounted.extra_info.problem}`;
    } finally {
      await prober.exec(['umount', '/mnt']);
      await target.erase(otherLun);
    }
  });
}

function find(rows: readonly ProbeRow[], id: string): ProbeRow {
  const row = rows.find(({ configuration }) => configuration.ScsiId === id);
  assert(row !== undefined, `SR.probe has no row for ${id}`);
  return row;
}

async function growLun({ hosts, target, step }: Stage, sr: Sr, mebibytes: number): Promise<void> {
  await step(`the LUN grows by ${more} MiB, and the SR with it`, async () => {
    await attachSr(hosts, sr);
    await target.resize(lun, mebibytes);
    const said: string[] = [];
    for (const host of hosts) {
      const last = host === hosts.at(-1);
      const { stdout, stderr } = await host.exec(['gfs2-sr', 'sr', 'grow', sr.uuid], {
        timeout: 300_000,
        expect: last ? [0] : [1],
      });
      said.push(`${host.name}: ${(last ? stdout : stderr).trim()}`);
    }
    return said.join('; ');
  });
}
