import { strict as assert } from 'node:assert';
import type { LunName } from '../lab/target.ts';
import type { Scenario } from './scenario.ts';
import { formCluster } from './support/cluster.ts';
import { activate, attachAfterBoot, attachSr } from './support/sr.ts';
import { createVolume, temporarySr } from './support/temporary-sr.ts';
import { checkBlocks, startWriter } from './support/writer.ts';

const lun: LunName = { target: 'pool', number: 1 };
const losses = Number(process.env.LAB_LOSSES ?? 5);

export const writeCache: Scenario = {
  name: 'write-cache',
  title: 'the hosts and an array with a write cache lose their power',
  proves:
    'all blocks that a qcow2 disk has flushed are there, and so is each change of the catalog; gfs2-sr warns of a raw disk',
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
    await step('a raw disk runs', async () => {
      const shared = { sr: sr.uuid, name: 'raw', description: '', size: 1n << 20n, sharable: true };
      const disk = await activate(first, await first.call('Volume.create', shared));
      assert.match((await first.exec(['gfs2-sr'])).stdout, /The LUN has a write cache/);
      await disk.deactivate();
      return 'gfs2-sr names the write cache';
    });
    const volume = await createVolume(first, sr, 'a disk', 16);
    const named = { sr: sr.uuid, key: volume.key };
    let disk = await activate(first, volume);
    // gfs2 itself flushes the LUN after a write that allocates space.
    await first.sh('dd if=/dev/urandom of="$1" bs=1M count=16 conv=fsync status=none', [disk.device]);
    for (let loss = 1; loss <= losses; loss++) {
      await step(`power cut ${loss}`, async () => {
        const [writer, name] = [await startWriter(first, disk.device, 32), `before power cut ${loss}`];
        // Each flush also saves the writes of others. So the disk and the catalog take turns to write last.
        if (loss % 2 === 0) await writer.stop();
        await first.call('Volume.set_name', { ...named, new_name: name });
        if (loss % 2 === 1) await writer.more(20, 120);
        await array.powerCut();
        await Promise.all(hosts.map(({ machine }) => machine.powerCut()));
        await Promise.all([array, ...hosts.map(({ machine }) => machine)].map((each) => each.start(240_000)));
        await attachAfterBoot(first, sr);
        assert.equal((await first.call('Volume.stat', named)).name, name);
        // Clusters that the disk had allocated ahead are given back when it starts.
        await (await activate(first, volume)).deactivate();
        assert.match(
          (await first.exec(['gfs2-sr', 'sr', 'check', sr.uuid])).stdout,
          /^The SR is in order.\s*$/,
        );
        disk = await activate(first, volume);
        return await checkBlocks(first, disk.device, writer);
      });
    }
    await disk.deactivate();
  },
};
