/** Weeks in the life of a disk, at random. The SR is compared with a model after each quiet moment. */
import { execFileSync } from 'node:child_process';
import { statfsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, vi } from 'vitest';
import type { Volume } from '../../src/smapi/interface.ts';
import { runningFaultPoints } from '../../volume/trees/fault-points.ts';
import { runningMergeFaultPoints } from '../../volume/trees/merge-fault-points.ts';
import { backupBlock, blocksOf } from '../support/changed-blocks.ts';
import { formatOf } from '../support/disk.ts';
import type { Guest } from '../support/guest.ts';
import { long } from '../support/long.ts';
import { Random } from '../support/random.ts';
import { mountSmallStorage, type SmallStorage } from '../support/small-storage.ts';
import { imageOf } from '../support/volume-host.ts';
import { allocated, collectGarbage, runCollector } from './collector.ts';
import { Content, cluster, diskSize, neededBytes, usedSize } from './model.ts';
import { useSr } from './use-sr.ts';

const MiB = 2 ** 20;
const sr = useSr();
const mostSnapshots = 4;
/** The file of a running disk grows by this many bytes at once. */
const growth = 16 * MiB;

interface Snapshot {
  readonly volume: Volume;
  readonly content: Content;
}

class Life {
  readonly #random: Random;
  readonly #storage: SmallStorage;
  readonly #volume: Volume;
  readonly #isFast: boolean;
  #guest: Guest;
  #content = new Content();
  #snapshots: Snapshot[] = [];
  /** The last backup. Its snapshot has no data any more. */
  #backup: Snapshot | undefined;

  constructor(random: Random, storage: SmallStorage, volume: Volume, guest: Guest) {
    this.#random = random;
    this.#storage = storage;
    this.#volume = volume;
    this.#isFast = formatOf(volume) === 'raw';
    this.#guest = guest;
  }

  async write(): Promise<void> {
    const length = 4096 * (1 + this.#random.below(this.#random.pick([2, 64, 3000]) ?? 1));
    await this.#write(4096 * this.#random.below((usedSize - length) / 4096), length);
  }

  async #write(offset: number, length: number): Promise<void> {
    const byte = 1 + this.#random.below(255);
    await this.#guest.write(byte, offset, length);
    this.#content.write(byte, offset, length);
  }

  /** A host without device-mapper neither refuses the trims of such a disk, nor takes its snapshots. */
  async #isInKernel(): Promise<boolean> {
    return this.#isFast && formatOf(await sr.guests.stat(this.#volume)) === 'raw';
  }

  async trim(): Promise<void> {
    if (await this.#isInKernel()) return;
    const offset = cluster * this.#random.below(usedSize / cluster);
    const length = this.#random.below(2) === 0 ? diskSize - offset : cluster * (1 + this.#random.below(40));
    await this.#guest.trim(offset, length);
    // A fast disk ignores trims, so its bytes must stay.
    if (!this.#isFast) this.#content.trim(offset, length);
  }

  async #freeze(): Promise<Snapshot> {
    const isStopped = await this.#isInKernel();
    if (isStopped) await sr.guests.stop(this.#volume, this.#guest);
    const snapshot = { volume: await sr.snapshot(this.#volume), content: this.#content };
    if (isStopped) this.#guest = await sr.guests.start(this.#volume);
    this.#content = new Content(this.#content);
    return snapshot;
  }

  async snapshot(): Promise<void> {
    if (this.#snapshots.length === mostSnapshots) await this.destroy();
    this.#snapshots.push(await this.#freeze());
  }

  async destroy(): Promise<void> {
    const gone = this.#snapshots.splice(this.#random.below(this.#snapshots.length), 1);
    await sr.destroy(...gone.map(({ volume }) => volume));
  }

  async backup(): Promise<void> {
    const { host } = sr;
    const [last, next] = [this.#backup, await this.#freeze()];
    if (last !== undefined) {
      const keys = { sr: host.uuid, key: last.volume.key, key2: next.volume.key };
      const listed = blocksOf(
        await host.call('Volume.list_changed_blocks', { ...keys, offset: 0n, length: -1 }),
      );
      const restored = Buffer.from(last.content.bytes);
      expect(Math.max(0, ...listed) * backupBlock).toBeLessThan(usedSize);
      for (const at of listed.map((block) => block * backupBlock))
        next.content.bytes.copy(restored, at, at, at + backupBlock);
      expect(restored.equals(next.content.bytes)).toBe(true);
      await sr.destroy(last.volume);
    }
    await host.call('Volume.data_destroy', { sr: host.uuid, key: next.volume.key });
    this.#backup = next;
  }

  async revert(): Promise<void> {
    const snapshot = this.#random.pick(this.#snapshots);
    if (snapshot === undefined) return;
    await this.restart(async () => {
      await sr.host.call('Volume.revert', {
        sr: sr.host.uuid,
        snapshot: snapshot.volume.key,
        key: this.#volume.key,
      });
      this.#content = new Content(snapshot.content);
    });
  }

  async restart(meanwhile: () => Promise<unknown> = () => collectGarbage(sr.host)): Promise<void> {
    await sr.guests.stop(this.#volume, this.#guest);
    await meanwhile();
    this.#guest = await sr.guests.start(this.#volume);
  }

  async killDisk(): Promise<void> {
    sr.guests.kill();
    await this.restart(async () => {});
  }

  async killCollector(): Promise<void> {
    await this.snapshot();
    await this.write();
    await this.destroy();
    const fault =
      this.#random.pick([
        ...runningMergeFaultPoints[this.#isFast ? 'raw' : 'qcow2'],
        ...runningFaultPoints['live-freeze'],
      ]) ?? '';
    await runCollector(sr.host, { GFS2_SR_FAULT: fault });
  }

  /** The SR fills, and the admin destroys all snapshots. They have held more than the disk needs to resume. */
  async fill(): Promise<void> {
    await this.#write(0, usedSize);
    await this.snapshot();
    await this.#write(0, usedSize);
    const { blocks, bsize } = statfsSync(sr.host.path);
    this.#storage.leave((blocks * bsize) / 16 / MiB - 1);
    const health = async (): Promise<string> =>
      (await sr.host.call('SR.stat', { sr: sr.host.uuid })).health[1];
    await vi.waitFor(async () => expect(await health()).toContain('paused on this host'), {
      timeout: 60_000,
      interval: 250,
    });
    const writing = (async () => {
      for (let block = 0; block < 8; block++) await this.#write(block * cluster, 4096);
    })();
    while (this.#snapshots.length > 0) await this.destroy();
    await collectGarbage(sr.host);
    await vi.waitFor(async () => expect(await health()).toBe(''), { timeout: 60_000, interval: 250 });
    await writing;
    this.#storage.makeRoom();
  }

  async check(): Promise<void> {
    const { host, guests } = sr;
    while (!/: 0 images merged\n/.test(await collectGarbage(host)));
    const file = join(host.folder, 'model');
    this.#content.save(file);
    execFileSync('qemu-img', ['compare', '-f', 'raw', '-F', 'raw', file, await guests.socket(this.#volume)]);
    for (const { volume, content } of this.#snapshots) {
      content.save(file);
      const now = await guests.stat(volume);
      execFileSync('qemu-img', ['compare', '-f', 'raw', '-F', formatOf(now), file, imageOf(now)]);
    }
    if (this.#isFast) expect(allocated(host)).toBeGreaterThanOrEqual(diskSize);
    // The disk's own image may hide an eighth of the data, or 4 MiB.
    expect(allocated(host)).toBeLessThan(this.#needed * 1.125 + 4 * MiB + growth + this.#preallocated);
  }

  async end(): Promise<void> {
    await this.check();
    await sr.guests.stop(this.#volume, this.#guest);
    // An image by which a backup is known stays below the disk's own one.
    if (this.#backup !== undefined) await sr.destroy(this.#backup.volume);
    await collectGarbage(sr.host);
    expect(allocated(sr.host)).toBeLessThan(this.#needed + this.#preallocated);
  }

  get #preallocated(): number {
    return this.#isFast ? diskSize : 0;
  }

  get #needed(): number {
    const live = [this.#content, ...this.#snapshots.map(({ content }) => content)];
    return neededBytes(live) + sr.host.images().length * 5 * cluster;
  }
}

type Event = Exclude<keyof Life, 'end'>;
const often: readonly Event[] = ['write', 'write', 'write', 'trim', 'snapshot', 'destroy', 'backup'];
const rare: readonly Event[] = ['revert', 'restart', 'killDisk', 'killCollector', 'killCollector', 'fill'];

async function live(seed: number, weeks: number, type = 'thin'): Promise<void> {
  const { host, guests } = sr;
  const storage = mountSmallStorage(join(host.folder, 'storage'), host.path, type === 'fast' ? 1024 : 512);
  host.defer(storage.unmount);
  await host.makeSr({ 'disk-type': type });
  const volume = await host.makeVolume(BigInt(diskSize));
  await host.call('Volume.enable_cbt', { sr: host.uuid, key: volume.key });
  const random = new Random(seed);
  const life = new Life(random, storage, volume, await guests.start(volume));
  const history: Event[] = [];
  for (let week = 0; week < weeks; week++) {
    const events = Array.from({ length: 7 }, () => random.pick(often) as Event);
    // A fast disk's snapshots here hold less than a paused disk needs to resume.
    const seldom = type === 'fast' ? rare.filter((event) => event !== 'fill') : rare;
    events.splice(random.below(8), 0, seldom[(seed + week) % seldom.length] as Event);
    for (const event of [...events, 'check'] as const) {
      history.push(event);
      await life[event]().catch((error: unknown) => {
        throw new Error(`seed ${seed}, after ${history.join(' ')}`, { cause: error });
      });
    }
  }
  await life.end();
}

it('a disk has its bytes, its changed blocks and the space of its data', long, () => live(1, rare.length));

it.for(process.env.SEEDS?.split(',').map(Number) ?? [2, 3])(
  'the same for half a year, with the seed %i',
  { ...long, timeout: 600_000 },
  (seed) => live(seed, 26),
);

it.for(process.env.SEEDS?.split(',').map(Number) ?? [4])(
  'the same for a fast disk, with the seed %i',
  { ...long, timeout: 600_000 },
  (seed) => live(seed, 20, 'fast'),
);
