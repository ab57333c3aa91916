import { strict as assert } from 'node:assert';
import type { LunName } from '../lab/target.ts';
import type { Scenario } from './scenario.ts';
import { formCluster } from './support/cluster.ts';
import { eventually } from './support/eventually.ts';
import type { Host } from './support/host.ts';
import { type Load, startLoad } from './support/load.ts';
import { startPolling } from './support/polling.ts';
import { attachAfterBoot, attachSr, type Sr } from './support/sr.ts';
import { createVolume, temporarySr } from './support/temporary-sr.ts';
import { startWork, stopWork } from './support/work.ts';

const lun: LunName = { target: 'pool', number: 1 };
const losses = Number(process.env.LAB_LOSSES ?? 5);
const readers = 2;
/** A new file can get the inode of a volume that the survivor has destroyed. */
const candidates = 8;

export const manyLosses: Scenario = {
  name: 'many-losses',
  letter: 'w',
  title: 'a host loses power several times',
  proves:
    'the other host continues each time, also while it reads files in ways that crash Linux before 6.13',
  hosts: 2,
  minutes: 15 + 5 * losses,
  async run(stage) {
    const { hosts, host, step, afterwards } = stage;
    const [survivor, lost] = [host(1), host(2)];
    await step('a cluster without a fencing device', () => formCluster(hosts, 'storage', 4_000));
    afterwards(() => formCluster(hosts, 'power'));
    const sr = await temporarySr(stage, survivor, lun, 'the SR of scenario w', 'qcow2');
    await attachSr(hosts, sr);
    const work = await startWork(survivor, sr);
    afterwards(() => stopWork(work));
    const calls = startPolling(() => useVolumes(survivor, sr), { seconds: 10 });
    afterwards(() => calls.stop());
    let loads: readonly Load[] = [];
    const stopLoads = async (): Promise<void> => {
      for (const load of loads) await load.stop();
      loads = [];
    };
    afterwards(stopLoads);
    const boot = await survivor.bootId();
    for (let loss = 1; loss <= losses; loss++) {
      await step(`loss ${loss} of ${losses}`, async () => {
        loads = await readBothWays(survivor, lost, sr, loss);
        await readOn(loads);
        await lost.machine.powerCut();
        const start = lost.machine.start();
        await readOn(loads);
        await work.writer.more(20, 120);
        await stopLoads();
        assert.equal(await survivor.bootId(), boot, `${survivor.name} was reset, and was well`);
        await start;
        await attachAfterBoot(lost, sr);
        const refused = calls.answers.filter(({ refusal }) => refusal !== undefined).length;
        return `${calls.answers.length} rounds of calls so far, ${refused} refused`;
      });
    }
  },
};

/** Makes calls as xapi does. */
async function useVolumes(host: Host, sr: Sr): Promise<void> {
  await host.call('SR.stat', { sr: sr.uuid });
  const { key } = await createVolume(host, sr, 'for a while', 16);
  const snapshot = await host.call('Volume.snapshot', { sr: sr.uuid, key });
  await host.call('SR.ls', { sr: sr.uuid });
  for (const each of [snapshot.key, key]) await host.call('Volume.destroy', { sr: sr.uuid, key: each });
}

/** Reads files on a host, alternating between direct I/O and cached reads. The other host is the master of their locks. */
async function readBothWays(reader: Host, owner: Host, sr: Sr, loss: number): Promise<readonly Load[]> {
  // The files of earlier losses stay, because the reader is the master of their inodes' locks now.
  const folder = `${reader.mountPoint(sr.uuid)}/read-both-ways-${loss}`;
  await owner.sh('mkdir "$1"; for i in $(seq "$2"); do head -c 16k /dev/zero >"$1/$i"; done; sync -f "$1"', [
    folder,
    String(candidates),
  ]);
  const files = await listRemoteFiles(reader, folder);
  assert(files.length >= readers, `${owner.name} is the master of only ${files.length} locks`);
  const read = (how: string): string => `dd if="$1" bs=4k count=1 ${how} of=/dev/null status=none`;
  return await Promise.all(
    files
      .slice(0, readers)
      .map((file, index) =>
        startLoad(reader, `reader-${index}`, `${read('iflag=direct')} && ${read('')}`, [file]),
      ),
  );
}

/** Lists a folder's files if another host is the master of their locks. */
async function listRemoteFiles(host: Host, folder: string): Promise<readonly string[]> {
  const files = await host.sh('stat -c "%i %n" "$1"/*', [folder]);
  const locks = await host.sh('cat /sys/kernel/debug/dlm/*_locks');
  // The last columns are the master, which is 0 for this host, and the length and text of the lock's name.
  const remote = Array.from(locks.matchAll(/ [1-9]\d* 24 " +2 +([0-9a-f]+)"/g), ([, inode]) =>
    BigInt(`0x${inode}`),
  );
  return Array.from(files.matchAll(/^(\d+) (.+)$/gm)).flatMap(([, inode = '', file = '']) =>
    remote.includes(BigInt(inode)) ? [file] : [],
  );
}

/** Waits until each load has read its file several times. A failed read does not count. */
async function readOn(loads: readonly Load[]): Promise<void> {
  const count = async (load: Load): Promise<number> => {
    const { rounds, failures } = await load.look();
    return rounds - failures.length;
  };
  let before: readonly number[] = [];
  await eventually('reads of all files', { within: 120 }, async () => {
    const now = await Promise.all(loads.map(count));
    if (before.length === 0) before = now;
    assert(now.every((rounds, index) => rounds > (before[index] ?? 0) + 5));
  });
}
