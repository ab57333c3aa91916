/** Lets reads fail during calls. A call may fail then. It must not keep a lock, or treat an unreadable file as missing. */
import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { basename, join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { expect, it } from 'vitest';
import type { CallName, Parameters, Result } from '../../src/smapi/interface.ts';
import { isFree, loopsBelow } from '../datapath/host.ts';
import { collectGarbage, runCollector } from '../gc/collector.ts';
import { runInstalled } from '../support/calls.ts';
import { perform, updateBackup } from '../support/changed-blocks.ts';
import { checkConsistent } from '../support/consistency.ts';
import { read } from '../support/disk.ts';
import { failedRead, keptLock } from '../support/failing-read.ts';
import { Guest } from '../support/guest.ts';
import { Guests } from '../support/guests.ts';
import { useImage } from '../support/image-user.ts';
import { volumePlugin } from '../support/installation.ts';
import { long } from '../support/long.ts';
import { imageOf, VolumeHost } from '../support/volume-host.ts';
import { type Ended, formatRequest, readAnswer } from '../support/xapi.ts';

const MiB = 1 << 20;
type Format = 'qcow2' | 'raw';

/** A host on which the reads at one place of each call fail. */
class FailingHost extends VolumeHost {
  /** The reads that have failed. */
  readonly failed: string[] = [];
  readonly #failing: Readonly<Record<string, string>>;

  constructor(place: number) {
    super();
    this.#failing = { GFS2_SR_FAILING_READ: String(place) };
  }

  /** Makes a call with failing reads. After an error, repeats it without them. */
  async insist<N extends CallName>(
    name: N,
    parameters: Omit<Parameters<N>, 'dbg'>,
    plugin = volumePlugin,
  ): Promise<Result<N>> {
    const input = formatRequest(name, parameters);
    const run = (more = {}) =>
      runInstalled(plugin, [name, '--json'], input, { ...this.environment, ...more });
    const first = this.#note(name, await run(this.#failing));
    return readAnswer(name, first.exitCode === 0 ? first : await run());
  }

  async insistOnCollecting(): Promise<void> {
    this.#note('gc run', await runCollector(this, this.#failing));
    await collectGarbage(this);
  }

  #note(name: string, ended: Ended): Ended {
    const line = ended.stderr.split('\n').find((each) => each.startsWith(failedRead));
    if (line !== undefined) this.failed.push(`${name}: ${line}`);
    expect(ended.stderr).not.toContain(keptLock);
    return ended;
  }
}

/** Repeats some work on a new host, for each place at which its calls read. */
async function atEachPlace(work: (host: FailingHost) => Promise<void>): Promise<void> {
  for (let place = 0; ; place++) {
    using host = new FailingHost(place);
    await work(host).catch((cause: unknown) => {
      throw new Error(`at place ${place}: ${String(cause)}\nafter:\n${host.failed.join('\n')}`, { cause });
    });
    if (host.failed.length === 0) return expect(place).toBeGreaterThan(10);
  }
}

async function liveOnce(host: FailingHost, format: Format): Promise<void> {
  const guests = new Guests(host);
  host.defer(() => guests.kill());
  const sr = await host.makeSr({ 'image-format': format });
  const volume = await host.makeVolume(BigInt(4 * MiB));
  const { key } = volume;
  const disk = (step: 'attach' | 'activate' | 'deactivate' | 'detach') =>
    host.insist(`Datapath.${step}`, { uri: volume.uri[0] ?? '', domain: '1' }, `${format}+file`);
  const list = async () => (await host.insist('SR.ls', { sr })).map((each) => each.key);

  await disk('attach');
  await disk('activate');
  const guest = new Guest(await guests.socket(volume));
  try {
    await guest.write(1, 0);
    await disk('activate');
    await guest.write(2, MiB);
    await expect(host.insist('Volume.destroy', { sr, key })).rejects.toThrow('VolumeInUse');
    if (format === 'qcow2') {
      const snapshot = await host.insist('Volume.snapshot', { sr, key });
      await guest.write(3, 2 * MiB);
      expect(await guests.content(snapshot)).toEqual([1, 2, 0, 0]);
      for (const other of await list())
        if (other !== key) await host.insist('Volume.destroy', { sr, key: other });
      await host.insistOnCollecting();
    } else await guest.write(3, 2 * MiB);
    await guest.write(4, 3 * MiB);
  } finally {
    await guest.leave();
  }
  expect(await list()).toEqual([key]);
  await host.insist('Volume.resize', { sr, key, new_size: BigInt(8 * MiB) });
  expect((await guests.stat(volume)).virtual_size).toBe(BigInt(8 * MiB));
  await disk('deactivate');
  expect(isFree(imageOf(await guests.stat(volume)))).toBe(true);
  await disk('detach');
  expect(await guests.content(volume)).toEqual([1, 2, 3, 4]);
  // A failed call can leave an intent for the next change.
  await collectGarbage(host);
  checkConsistent(host);
  await host.insist('Volume.destroy', { sr, key });
  await collectGarbage(host);
  expect(host.images()).toEqual([]);
  await expect
    .poll(() => [...guests.processes(), ...loopsBelow(host.folder)], { timeout: 90_000 })
    .toEqual([]);
}

it.each(['qcow2', 'raw'] as const)(
  'a disk in %s keeps its data, and leaves nothing behind, whichever read fails',
  { ...long, timeout: 900_000 },
  (format) => atEachPlace((host) => liveOnce(host, format)),
);

it('backups, clones and reverts are exact, whichever read fails', { ...long, timeout: 900_000 }, () =>
  atEachPlace(async (host) => {
    const sr = await host.makeSr();
    const { key } = await host.makeVolume(BigInt(4 * MiB));
    const stat = (volume: { readonly key: string }) => host.call('Volume.stat', { sr, key: volume.key });
    const snapshotAfter = async (command: string) => {
      perform(await stat({ key }), command);
      return await host.insist('Volume.snapshot', { sr, key });
    };
    await host.insist('Volume.enable_cbt', { sr, key });
    const first = await snapshotAfter('write -P 1 0 2M');
    const backup = read(first);
    await host.insist('Volume.data_destroy', { sr, key: first.key });
    const between = await snapshotAfter('write -z -u 1M 1M');
    const last = await snapshotAfter('write -P 2 3M 64k');
    const disk = read(last);
    await host.insist('Volume.destroy', { sr, key: between.key });
    await host.insistOnCollecting();

    const range = { sr, key: first.key, key2: last.key, offset: 0n, length: -1 };
    const changed = await host.insist('Volume.list_changed_blocks', range);
    expect(updateBackup(backup, disk, changed).equals(disk)).toBe(true);
    const clone = await host.insist('Volume.clone', { sr, key: last.key });
    perform(await stat({ key }), 'write -P 3 0 64k');
    await host.insist('Volume.revert', { sr, key, snapshot: last.key });
    for (const volume of [last, clone, { key }]) expect(read(await stat(volume)).equals(disk)).toBe(true);
    await collectGarbage(host);
    checkConsistent(host);
  }),
);

it('the recovery keeps a file that an image still builds on, whichever read fails', long, () =>
  atEachPlace(async (host) => {
    const sr = await host.makeSr();
    const child = imageOf(await host.makeVolume());
    // A merge has removed the parent's row, and has died before it changed the child's header.
    const parent = join(host.path, 'images', `${crypto.randomUUID()}.qcow2`);
    execFileSync('qemu-img', ['create', '-q', '-f', 'qcow2', parent, '1M']);
    execFileSync('qemu-img', ['rebase', '-u', '-b', basename(parent), '-F', 'qcow2', child]);
    {
      using catalog = new DatabaseSync(join(host.path, 'catalog.sqlite'));
      const insert = catalog.prepare("INSERT INTO intents (image, format) VALUES (?, 'qcow2')");
      for (const file of [parent, child]) insert.run(basename(file, '.qcow2'));
    }
    using _ = await useImage(child, 'write');
    await host.insist('Volume.create', {
      sr,
      name: 'next',
      description: '',
      size: 1n << 20n,
      sharable: false,
    });
    expect(existsSync(parent)).toBe(true);
  }),
);
