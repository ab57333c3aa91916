import { strict as assert } from 'node:assert';
import { setTimeout as sleep } from 'node:timers/promises';
import { tool } from '../lab/tool.ts';
import type { Scenario } from './scenario.ts';
import { startBusyPool } from './support/busy-pool.ts';
import type { Host } from './support/host.ts';
import { type Load, startLoad } from './support/load.ts';
import { loseHost, powerCut } from './support/lose-host.ts';
import { type ActiveDisk, activate, type Sr } from './support/sr.ts';
import { createVolume } from './support/temporary-sr.ts';
import { checkWork, stopWork } from './support/work.ts';
import { longestGap } from './support/writer.ts';

const minutes = Number(process.env.LAB_MINUTES ?? 60);
const mebibytes = 128;

/** A disk that is filled by 32 requests of 1 MiB at once, and then trimmed. So each round takes new space from gfs2. */
interface Flood {
  readonly disk: ActiveDisk;
  readonly load: Load;
}

export const heavyWrites: Scenario = {
  name: 'heavy-writes',
  title: `all hosts write as fast as they can for ${minutes} minutes, and one then loses its power`,
  proves: 'no host is reset or loses a write under that load, and a dead host is still fenced',
  hosts: 2,
  minutes: minutes + 60,
  async run(stage) {
    const { hosts, step, afterwards } = stage;
    const { sr, working } = await startBusyPool(stage);
    afterwards(() => Promise.allSettled(working.map(stopWork)));
    const floods: Flood[] = [];
    afterwards(() => Promise.allSettled(floods.map(stopFlood)));
    await step(`${minutes} minutes of writes`, async () => {
      const readBoots = () => Promise.all(hosts.map((each) => each.bootId()));
      const boots = await readBoots();
      floods.push(...(await Promise.all(hosts.map((each) => startFlood(each, sr)))));
      for (const end = performance.now() + minutes * 60_000; performance.now() < end;) {
        await sleep(20_000);
        assert.deepEqual(await readBoots(), boots, 'a host was reset');
      }
      const written = await Promise.all(floods.map(countWritten));
      const pause = Math.max(...working.map(({ writer }) => longestGap(writer)));
      return `no reset; ${written.join(', ')} MiB; other disks paused for ${pause.toFixed(1)} s at most`;
    });
    await step('all that was written beside them', async () => {
      await Promise.all(working.map(stopWork));
      const counts = await Promise.all(working.map((work) => checkWork(work.host, work)));
      return `${counts.join(', ')} acknowledged blocks are there`;
    });
    // The last flood ends with its host.
    floods.pop();
    await loseHost(stage, sr, powerCut);
    await step('the writes of the other hosts', async () => {
      return `${(await Promise.all(floods.map(countWritten))).join(', ')} MiB without an error`;
    });
  },
};

async function startFlood(host: Host, sr: Sr): Promise<Flood> {
  const disk = await activate(host, await createVolume(host, sr, `flooded by ${host.name}`, mebibytes));
  const fill = `"$2" bench -q -w -f raw -t none -n -d 32 -s 1M -c ${mebibytes} --pattern=7 "$1"`;
  const line = `${fill} && sync "$1" && blkdiscard "$1"`;
  return { disk, load: await startLoad(host, 'flood', line, [disk.device, tool('qemu-img')]) };
}

async function stopFlood({ disk, load }: Flood): Promise<void> {
  await load.stop();
  await disk.deactivate();
}

/** Answers mebibytes. Fails if a write has failed. */
async function countWritten({ load }: Flood): Promise<number> {
  const { rounds, failures } = await load.look();
  assert.deepEqual(failures, []);
  assert(rounds > 0, 'nothing was written');
  return rounds * mebibytes;
}
