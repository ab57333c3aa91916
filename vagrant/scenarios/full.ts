import { strict as assert } from 'node:assert';
import type { LunName } from '../lab/target.ts';
import type { Scenario } from './scenario.ts';
import { readDigest, writeData } from './support/data.ts';
import { eventually } from './support/eventually.ts';
import type { Host } from './support/host.ts';
import { programCommand, putProgram } from './support/on-host.ts';
import type { Volume } from './support/smapi.ts';
import { type ActiveDisk, activate, attachSr, detachSr, type Sr } from './support/sr.ts';
import { createVolume, temporarySr } from './support/temporary-sr.ts';
import { expectNoTraces } from './support/traces.ts';

const lun: LunName = { target: 'pool', number: 1 };
/** Mebibytes of the LUN, and of each disk: two of them are too much, also when the old volume is gone. */
const small = 768;
const wanted = 320;
/** Of a volume that is removed to make room. */
const old = 128;

/** A host that fills its disk. */
interface Filling {
  readonly host: Host;
  readonly volume: Volume;
  readonly disk: ActiveDisk;
  /** Mebibytes that are on the medium. */
  count: number;
  /** The longest time that one of them took, in milliseconds. */
  longest: number;
  /** SHA-256 of all that it wrote, when it is done. */
  readonly digest: Promise<string>;
  hasEnded: boolean;
}

export const full: Scenario = {
  name: 'full',
  letter: 'o',
  title: 'an SR without room, with disks that are written on several hosts',
  proves:
    'disks on all hosts wait before there is no room left, and no guest sees an error; the SR says what to do; snapshots are removed and merged meanwhile; the disks go on by themselves when volumes are removed, and when the SR grows',
  hosts: 2,
  async run(stage) {
    const { hosts, host, target, step, afterwards } = stage;
    await stage.haveCluster();
    const { mebibytes } = await target.lun(lun);
    afterwards(() => target.resize(lun, mebibytes));
    await target.resize(lun, small);
    const sr = await temporarySr(stage, host(1), lun, 'the SR of scenario o', 'qcow2');
    await attachSr(hosts, sr);
    const removed = await createVolume(host(1), sr, 'old', old);
    const garbage = await createVolume(host(2), sr, 'with a snapshot', 64);
    let snapshot: Volume | undefined;
    await step('volumes that have something', async () => {
      await writeOnce(host(1), removed, old);
      await writeOnce(host(2), garbage, 16);
      snapshot = await host(2).call('Volume.snapshot', { sr: sr.uuid, key: garbage.key });
      await writeOnce(host(2), await statOf(host(2), sr, garbage), 8);
      return describeRoom(host(1), sr);
    });

    const fillings: Filling[] = [];
    afterwards(async () => {
      for (const { disk, digest } of fillings) {
        await digest.catch(() => {});
        await disk.deactivate();
      }
    });
    await step(`each host writes ${wanted} MiB, which is too much`, async () => {
      for (const each of hosts) fillings.push(await startFilling(each, sr));
      await waitUntilPaused(fillings, sr);
      return `${describe(fillings)}; ${await describeRoom(host(1), sr)}`;
    });
    await step('what the SR says', async () => {
      const said = await Promise.all(hosts.map((each) => each.call('SR.stat', { sr: sr.uuid })));
      for (const { health } of said) {
        assert.equal(health[0], 'Healthy');
        assert.match(health[1], /The SR is full.*One running disk is paused/);
      }
      return said[0]?.health[1] ?? '';
    });
    await step('snapshots meanwhile', async () => {
      const { key } = snapshot as Volume;
      await host(1).call('Volume.destroy', { sr: sr.uuid, key });
      const { stdout } = await host(1).exec(['gfs2-sr', 'gc', 'run', sr.uuid], { timeout: 300_000 });
      assert.match(stdout, /: 1 images merged/);
      const refused = await host(1).refusal('Volume.snapshot', {
        sr: sr.uuid,
        key: (fillings[0] as Filling).volume.key,
      });
      assert.equal(refused.params[0], 'SRFull');
      return `${stdout.trim()}; of a disk that waits: ${refused.sentence}`;
    });
    await step(`a volume of ${old} MiB is removed on ${host(2).name}`, async () => {
      const before = total(fillings);
      await host(2).call('Volume.destroy', { sr: sr.uuid, key: removed.key });
      await eventually('disks go on', { within: 180 }, async () => assert(total(fillings) > before));
      await waitUntilPaused(fillings, sr);
      return `${total(fillings) - before} MiB more, then they wait again`;
    });
    await step('the LUN and the SR grow', async () => {
      await target.resize(lun, 2 * small);
      for (const each of hosts) {
        const isLast = each === hosts.at(-1);
        const run = await each.exec(['gfs2-sr', 'sr', 'grow', sr.uuid], { timeout: 300_000, expect: 'any' });
        if (isLast) assert.equal(run.exitCode, 0, run.stderr);
      }
      await Promise.all(fillings.map(({ digest }) => digest));
      return `${describe(fillings)}; ${await describeRoom(host(1), sr)}`;
    });
    await step('what was written, each on another host', async () => {
      for (const { disk } of fillings) await disk.deactivate();
      for (const [index, { volume, digest }] of fillings.splice(0).entries()) {
        const other = hosts[(index + 1) % hosts.length] as Host;
        const there = await activate(other, volume);
        assert.equal(await readDigest(other, there.device, wanted), await digest);
        await there.deactivate();
      }
      return 'SHA-256 as it was written';
    });
    await step('SR.detach on all hosts', async () => {
      await detachSr(hosts, sr);
      for (const each of hosts) await expectNoTraces(each, target);
      return 'nothing is left';
    });
  },
};

async function startFilling(host: Host, sr: Sr): Promise<Filling> {
  const volume = await createVolume(host, sr, `of ${host.name}`, wanted);
  const disk = await activate(host, volume);
  await putProgram(host, 'fill-disk');
  let last = '';
  const ended = host.exec(programCommand('fill-disk', [disk.device, host.name, String(wanted)]), {
    timeout: 3_600_000,
    onLine(line) {
      last = line;
      const [, milliseconds] = line.split(' ');
      if (milliseconds === undefined) return;
      filling.count += 1;
      filling.longest = Math.max(filling.longest, Number(milliseconds));
    },
  });
  const digest = ended.then(() => last);
  const filling: Filling = { host, volume, disk, count: 0, longest: 0, digest, hasEnded: false };
  digest.then(
    () => {
      filling.hasEnded = true;
    },
    () => {
      filling.hasEnded = true;
    },
  );
  return filling;
}

/** Waits until the disk of each host that is not done is paused, by the words of its host. */
async function waitUntilPaused(fillings: readonly Filling[], { uuid }: Sr): Promise<void> {
  await eventually('disks that wait', { within: 600 }, async () => {
    for (const { host, hasEnded, digest } of fillings) {
      if (hasEnded) await digest;
      assert(!hasEnded, `${host.name} has written all`);
      const { stdout } = await host.exec(['gfs2-sr', 'sr', 'status', uuid]);
      assert.match(stdout, /^paused until there is space: /m, host.name);
    }
  });
}

async function writeOnce(host: Host, volume: Volume, mebibytes: number): Promise<void> {
  const disk = await activate(host, volume);
  await writeData(host, disk.device, mebibytes);
  await disk.deactivate();
}

async function statOf(host: Host, sr: Sr, { key }: Volume): Promise<Volume> {
  return await host.call('Volume.stat', { sr: sr.uuid, key });
}

function total(fillings: readonly Filling[]): number {
  return fillings.reduce((sum, { count }) => sum + count, 0);
}

function describe(fillings: readonly Filling[]): string {
  return fillings
    .map(
      ({ host, count, longest }) =>
        `${host.name} ${count} MiB, the longest took ${(longest / 1000).toFixed(1)} s`,
    )
    .join(', ');
}

async function describeRoom(host: Host, { uuid }: Sr): Promise<string> {
  const { free_space, total_space } = await host.call('SR.stat', { sr: uuid });
  return `${free_space >> 20n} of ${total_space >> 20n} MiB free`;
}
