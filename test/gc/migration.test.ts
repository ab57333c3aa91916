/** A live migration: xenopsd deactivates a disk on one host, activates it on another, and repeats no call. */
import { execFileSync } from 'node:child_process';
import { closeSync, openSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import type { Volume } from '../../src/smapi/interface.ts';
import { type CallOptions, diskProcesses, Host, loopsBelow } from '../datapath/host.ts';
import { checkConsistent } from '../support/consistency.ts';
import { fill, formatOf, runs } from '../support/disk.ts';
import { long } from '../support/long.ts';
import { VolumeHost } from '../support/volume-host.ts';
import { collectGarbage, dieCollecting, runCollector } from './collector.ts';

const MiB = 1 << 20;
/** The limit of the product, which other tests switch off. */
const asInstalled: CallOptions = { environment: { GFS2_SR_GUEST_WAIT_MS: '300000' } };

/** Two hosts with one SR, and a volume. */
class Pool implements Disposable {
  readonly source = new VolumeHost();
  readonly target = new VolumeHost(this.source);
  key = '';

  static async make(format: string): Promise<Pool> {
    const pool = new Pool();
    await pool.source.makeSr({ 'image-format': format });
    await pool.target.attachSr();
    const volume = await pool.source.makeVolume(BigInt(8 * MiB));
    fill(volume, 1, 0, MiB);
    pool.key = volume.key;
    return pool;
  }

  async stat(): Promise<Volume> {
    return await this.source.call('Volume.stat', { sr: this.source.uuid, key: this.key });
  }

  /** Leaves an image to merge. */
  async makeGarbage(host = this.source): Promise<void> {
    const { key } = await host.call('Volume.snapshot', { sr: host.uuid, key: this.key });
    await host.call('Volume.destroy', { sr: host.uuid, key });
  }

  [Symbol.dispose](): void {
    for (const host of [this.target, this.source]) {
      for (const pid of diskProcesses(host.folder)) process.kill(pid, 'SIGKILL');
      for (const loop of loopsBelow(host.folder)) execFileSync('losetup', ['--detach', loop]);
      host[Symbol.dispose]();
    }
  }
}

function datapath(host: VolumeHost, volume: Volume): Host {
  return new Host(host.environment.GFS2_SR_RUN_DIR, `${formatOf(volume)}+file`);
}

async function call(
  host: VolumeHost,
  name: 'activate' | 'deactivate' | 'detach',
  volume: Volume,
  domain = '1',
): Promise<void> {
  await datapath(host, volume).call(`Datapath.${name}`, { uri: volume.uri[0] ?? '', domain }, asInstalled);
}

/** Runs commands of qemu-io on a running disk. */
async function use(host: VolumeHost, volume: Volume, ...commands: readonly string[]): Promise<void> {
  const [calls, uri] = [datapath(host, volume), volume.uri[0] ?? ''];
  const disk = await (formatOf(volume) === 'raw' ? calls.device(uri) : calls.socket(uri));
  const said = execFileSync('qemu-io', ['-f', 'raw', ...commands.flatMap((each) => ['-c', each]), disk]);
  expect(String(said)).not.toMatch(/fail/);
}

describe("a guest's", () => {
  it.each(['qcow2', 'raw'])(
    'activate waits for the lock of a %s image, but not that of dom0',
    async (format) => {
      using pool = await Pool.make(format);
      const volume = await pool.stat();
      await call(pool.source, 'activate', volume);
      const activated = call(pool.target, 'activate', volume, '2');
      // Each of these refusals takes as long as one attempt of the guest.
      for (const domain of ['0', 'u0_vbd_0_xvda']) {
        await expect(call(pool.target, 'activate', volume, domain)).rejects.toThrow('VolumeInUse');
      }
      await call(pool.source, 'deactivate', volume);
      await activated;
      await use(pool.target, volume, 'read -P 1 0 1M');
      await call(pool.target, 'deactivate', volume, '2');
    },
  );

  it('deactivate waits for a process that has the device open', async () => {
    using pool = await Pool.make('raw');
    const volume = await pool.stat();
    await call(pool.source, 'activate', volume);
    const device = openSync(await datapath(pool.source, volume).device(volume.uri[0] ?? ''), 'r');
    const deactivated = call(pool.source, 'deactivate', volume);
    // Longer than one attempt.
    await Promise.race([deactivated, sleep(6_500)]).finally(() => closeSync(device));
    await deactivated;
    expect(loopsBelow(pool.source.folder)).toEqual([]);
  });

  it.each([
    { merge: 'is complete', fault: undefined, format: 'raw' },
    { merge: 'died after it froze the image', fault: 'merge.frozen', format: 'qcow2' },
    { merge: 'died after it moved the volume', fault: 'merge.rows', format: 'raw' },
  ])('activate follows the disk if a merge into a raw parent $merge', long, async ({ fault, format }) => {
    using pool = await Pool.make('raw');
    await pool.makeGarbage();
    const before = await pool.stat();
    fill(before, 2, MiB, MiB);
    await (fault === undefined ? collectGarbage(pool.source) : dieCollecting(pool.source, fault));
    await call(pool.target, 'activate', before);
    const after = await pool.stat();
    expect(formatOf(after)).toBe(format);
    await use(pool.target, after, 'read -P 2 1M 1M', 'write -P 3 2M 1M');
    await call(pool.target, 'deactivate', before);
    expect([...loopsBelow(pool.source.folder), ...diskProcesses(pool.target.folder)]).toEqual([]);
    expect(runs(await pool.stat())).toBe(`1x${MiB} 2x${MiB} 3x${MiB} 0x${5 * MiB}`);
    checkConsistent(pool.source);
  });
});

it('garbage collection lets a released disk arrive before it merges', async () => {
  using pool = await Pool.make('qcow2');
  await pool.makeGarbage();
  const volume = await pool.stat();
  await call(pool.source, 'activate', volume);
  const released = Date.now();
  await call(pool.source, 'deactivate', volume);
  const grace = 3_000;
  const { stdout } = await runCollector(pool.target, { GFS2_SR_HAND_OVER_MS: String(grace) });
  // No guest came, so the merge was only delayed.
  expect(stdout).toContain('1 images merged');
  expect(Date.now() - released).toBeGreaterThanOrEqual(grace);
});

/** The collectors do not wait for the disk here, so they meet it at any step. */
async function migrateBesideCollectors(format: string, rounds: number): Promise<void> {
  using pool = await Pool.make(format);
  let [from, to] = [pool.source, pool.target];
  let [isOver, merged] = [false, 0];
  const collect = async (host: VolumeHost): Promise<void> => {
    while (!isOver) {
      const said = await collectGarbage(host);
      expect(said).not.toContain('failed');
      merged += Number(/(\d+) images merged/.exec(said)?.[1]);
    }
  };
  const migrate = async (): Promise<void> => {
    await call(from, 'activate', await pool.stat());
    for (let round = 1; round <= rounds; round++) {
      const [byte, offset] = [(round % 250) + 2, (round % 7) + 1];
      // A running raw disk takes no snapshot. A deep chain takes none either, until its merges are done.
      const isRaw = formatOf(await pool.stat()) === 'raw';
      const addGarbage = async (): Promise<void> => {
        if (from.images().length < 6) await pool.makeGarbage(from);
      };
      if (!isRaw) await addGarbage();
      await use(from, await pool.stat(), `write -P ${byte} ${offset}M 1M`);
      await call(from, 'deactivate', await pool.stat());
      await call(from, 'detach', await pool.stat());
      if (isRaw) await addGarbage();
      const volume = await pool.stat();
      await sleep(Math.random() * 200);
      await call(to, 'activate', volume);
      await use(to, await pool.stat(), 'read -P 1 0 1M', `read -P ${byte} ${offset}M 1M`);
      [from, to] = [to, from];
    }
    await call(from, 'deactivate', await pool.stat());
  };
  const work = [migrate().finally(() => (isOver = true)), collect(from), collect(to)];
  await Promise.allSettled(work);
  await Promise.all(work);
  merged += Number(/(\d+) images merged/.exec(await collectGarbage(from))?.[1]);
  expect(merged).toBeGreaterThan(0);
  expect(from.images()).toHaveLength(1);
  checkConsistent(from);
}

describe.each(['qcow2', 'raw'])('beside garbage collection on both hosts, a disk on %s', (format) => {
  it('migrates and keeps its writes', long, () => migrateBesideCollectors(format, 4));
  it('migrates many times', { ...long, timeout: 1_800_000 }, () => migrateBesideCollectors(format, 100));
});
