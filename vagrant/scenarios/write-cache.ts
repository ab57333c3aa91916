import { strict as assert } from 'node:assert';
import type { LunName } from '../lab/target.ts';
import type { Scenario } from './scenario.ts';
import { formCluster } from './support/cluster.ts';
import type { Host } from './support/host.ts';
import type { Volume } from './support/smapi.ts';
import { type ActiveDisk, activate, attachAfterBoot, attachSr, detachSr, type Sr } from './support/sr.ts';
import { createVolume, temporarySr } from './support/temporary-sr.ts';
import { checkBlocks, startWriter, type Writer } from './support/writer.ts';

const lun: LunName = { target: 'pool', number: 1 };
const losses = Number(process.env.LAB_LOSSES ?? 5);

export const writeCache: Scenario = {
  name: 'write-cache',
  title: 'the hosts and an array with a write cache lose their power',
  proves:
    'all blocks that a thin and a fast disk have flushed are there, and so is each change of the catalog',
  hosts: 1,
  minutes: 15 + 5 * losses,
  async run(stage) {
    const { hosts, host, target, vagrant, step, afterwards } = stage;
    const [first, array] = [host(1), vagrant.machine('target')];
    await step('a cluster without a fencing device', () => formCluster(hosts, 'storage'));
    afterwards(() => formCluster(hosts, 'power'));
    await target.erase(lun);
    await target.setAccess(lun, 'cached');
    afterwards(() => target.setAccess(lun, 'rw'));
    const sr = await temporarySr(stage, first, lun, 'the SR of scenario write-cache', 'qcow2');
    await attachSr([first], sr);
    const [thin, fast] = [
      await createVolume(first, sr, 'thin', 16),
      await createVolume(first, sr, 'fast', 16),
    ];
    await first.exec(['gfs2-sr', 'volume', 'convert', fast.key, '--to', 'fast'], { timeout: 300_000 });
    const start = async ({ key }: Volume): Promise<ActiveDisk> =>
      await activate(first, await first.call('Volume.stat', { sr: sr.uuid, key }));
    await step('flushes of a fast disk', async () => await countFlushes(first, sr, await start(fast)));
    let disks = [await start(thin), await start(fast)];
    // gfs2 itself flushes the LUN after a write that allocates space.
    for (const { device } of disks)
      await first.sh('dd if=/dev/urandom of="$1" bs=1M count=16 conv=fsync status=none', [device]);
    const named = { sr: sr.uuid, key: thin.key };
    for (let loss = 1; loss <= losses; loss++) {
      await step(`power cut ${loss}`, async () => {
        const writers: Writer[] = [];
        for (const { device } of disks) writers.push(await startWriter(first, device, 32));
        // Each flush also saves the writes of others. So the two disks and the catalog take turns to write last.
        const last = writers[loss % 3];
        for (const writer of writers) if (writer !== last) await writer.stop();
        const name = `before power cut ${loss}`;
        await first.call('Volume.set_name', { ...named, new_name: name });
        await last?.more(20, 120);
        await array.powerCut();
        await Promise.all(hosts.map(({ machine }) => machine.powerCut()));
        await Promise.all([array, ...hosts.map(({ machine }) => machine)].map((each) => each.start(240_000)));
        await attachAfterBoot(first, sr);
        assert.equal((await first.call('Volume.stat', named)).name, name);
        // Clusters that the disk had allocated ahead are given back when it starts.
        await (await start(thin)).deactivate();
        assert.match(
          (await first.exec(['gfs2-sr', 'sr', 'check', sr.uuid])).stdout,
          /^The SR is in order.\s*$/,
        );
        disks = [await start(thin), await start(fast)];
        const found: string[] = [];
        for (const [index, writer] of writers.entries())
          found.push(await checkBlocks(first, disks[index]?.device ?? '', writer));
        return found.join('; ');
      });
    }
    for (const disk of disks) await disk.deactivate();
    await detachSr([first], sr);
  },
};

/** Flushes without writes leave gfs2's journal alone, so only the disk's map can send them. Releases the disk. */
async function countFlushes(host: Host, sr: Sr, disk: ActiveDisk): Promise<string> {
  const flushes = 50;
  // The device of the SR counts a flush as a write.
  const count = `awk '{ print $5 }' "/sys/dev/block/$(mountpoint -d "$1")/stat"`;
  const script = `before=$(${count}); for _ in $(seq ${flushes}); do sync "$2"; done; echo $(($(${count}) - before))`;
  const arrived = Number(await host.sh(script, [host.mountPoint(sr.uuid), disk.device]));
  assert(arrived >= flushes, `${arrived} of ${flushes} flushes have arrived`);
  assert.doesNotMatch((await host.exec(['gfs2-sr'])).stdout, /write cache/);
  // As on a LUN with sectors of 4 KiB.
  await host.sh('losetup --direct-io=off "$(losetup -n -O NAME -j "$1"/images/*.raw)"', [
    host.mountPoint(sr.uuid),
  ]);
  assert.match((await host.exec(['gfs2-sr'])).stdout, /The LUN has a write cache/);
  await disk.deactivate();
  assert.equal(await host.sh('losetup --all'), '');
  return `${arrived} arrive for ${flushes}; without direct I/O, gfs2-sr names the write cache`;
}
