import { strict as assert } from 'node:assert';
import type { Scenario } from './scenario.ts';
import { eventually } from './support/eventually.ts';
import type { Host } from './support/host.ts';
import { activate, attachSr } from './support/sr.ts';
import { createVolume, temporarySr } from './support/temporary-sr.ts';

/** SYNCHRONIZE CACHE (10) and (16). */
const cacheFlushes = [0x35, 0x91];
const writeBlock = 'echo written | dd of="$1" bs=4096 conv=sync,fsync oflag=direct status=none';
const rounds = 5;

export const sparseRaw: Scenario = {
  name: 'sparse-raw',
  title: 'a process checks the flushes of a sparse raw disk',
  proves: 'the disk flushes, trims, grows and is snapshotted, and that process never outlives it',
  hosts: 1,
  async run(stage) {
    const { step, target } = stage;
    const host = stage.host(1);
    await stage.haveCluster();
    const sr = await temporarySr(stage, host, { target: 'pool', number: 1 }, 'sparse', 'raw');
    await attachSr([host], sr);
    const volume = await createVolume(host, sr, 'sparse', 16);
    const named = { sr: sr.uuid, key: volume.key };
    const uri = volume.uri[0] ?? '';
    const detach = async () =>
      void (await host.call('Datapath.detach', { uri, domain: 'u0_lab' }, { scheme: 'raw+file' }));
    stage.afterwards(detach);
    let disk = await activate(host, volume);
    await step('a flush after an overwrite', async () => {
      await host.sh(writeBlock, [disk.device]);
      const sent = await target.commandsOf(
        host.name,
        async () => void (await host.sh(writeBlock, [disk.device])),
      );
      assert(
        sent.some((code) => cacheFlushes.includes(code)),
        'the array has got no flush',
      );
      return 'it reaches the array';
    });
    await step('a trim', async () => {
      const used = async () =>
        512 * Number(await host.sh('stat -c %b /run/sr-mount/$1/images/*.raw', [sr.uuid]));
      await host.sh('dd if=/dev/urandom of="$1" bs=1M seek=4 count=4 oflag=direct status=none', [
        disk.device,
      ]);
      const before = await used();
      await host.sh('blkdiscard -f -o 4M -l 4M "$1" && sync "$1"', [disk.device]);
      const freed = before - (await used());
      assert(freed >= 4 << 20, `only ${freed} bytes are free again`);
      return `${freed} bytes are free again`;
    });
    await step('the disk grows', async () => {
      await host.call('Volume.resize', { ...named, new_size: 32n << 20n });
      await host.sh(`${writeBlock} seek=8191`, [disk.device]);
      await expectCheckers(host, 1);
      return 'its last block is written';
    });
    await step('the process is killed', async () => {
      await host.sh('kill -9 $(pgrep -x check-flushes)');
      await assert.rejects(host.sh(writeBlock, [disk.device]), /Input\/output error/);
      await detach();
      await expectCheckers(host, 0);
      disk = await activate(host, volume);
      await host.sh(writeBlock, [disk.device]);
      return 'flushes fail until the disk starts again';
    });
    await step(`two more disks start and stop ${rounds} times, side by side`, async () => {
      const cycle = async (name: string): Promise<void> => {
        const other = await createVolume(host, sr, name, 16);
        for (let round = 0; round < rounds; round++) {
          const { device, deactivate } = await activate(host, other);
          await host.sh(writeBlock, [device]);
          await deactivate();
        }
      };
      await Promise.all(['one', 'two'].map(cycle));
      await expectCheckers(host, 1);
      return 'nothing is left of them';
    });
    await step('a snapshot', async () => {
      await host.call('Volume.snapshot', named);
      await host.sh(`head -c 7 "$1" | grep written && ${writeBlock}`, [disk.device]);
      await expectCheckers(host, 0);
      await disk.deactivate();
      return 'QEMU has taken over';
    });
  },
};

/** Waits for a number of checking processes, each with its NBD device. */
async function expectCheckers(host: Host, count: number): Promise<void> {
  const script = [
    'echo $(ps -C check-flushes -o stat= | grep -vc Z)',
    '$(for pid in /sys/block/nbd*/pid; do cat "$(dirname "$pid")/size"; done 2>/dev/null | grep -cx 0)',
  ].join(' ');
  await eventually(`${count} checking processes and devices`, { within: 60 }, async () =>
    assert.equal((await host.sh(script)).trim(), `${count} ${count}`),
  );
}
