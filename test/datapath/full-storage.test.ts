/** Disks that are written while their storage gets full: they wait, and no guest sees an error. */
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it, vi } from 'vitest';
import { hasWaitingWrites, waitForSpace } from '../../datapath/preloaded/library.ts';
import { FakeFilesystem } from '../support/fake-filesystem.ts';
import { entryFile } from '../support/installation.ts';
import { mountSmallStorage, type SmallStorage } from '../support/small-storage.ts';
import { hasBlktap, needsBlktap } from '../support/vhd.ts';
import { hasWritten, startBusyWriter, startWriter, type Writer } from '../support/writer.ts';
import { Host, isFree, useFolder } from './host.ts';

const folder = useFolder();
const patience = { timeout: 45_000, interval: 250 };

/** Disks of one format, on storage of their own. */
interface Disks {
  readonly host: Host;
  readonly storage: SmallStorage;
  /** Makes an image, and has its disk run; answers its URI. */
  run(name: string): Promise<string>;
}

function disksOf(format: string, name = 'storage', host = newHost(format)): Disks {
  const point = join(folder.path, name);
  mkdirSync(point);
  const storage = mountSmallStorage(`${point}.ext4`, point);
  folder.undo.push(storage.unmount);
  return {
    host,
    storage,
    async run(name) {
      const image = join(point, name);
      if (format === 'vhd') execFileSync('vhd-util', ['create', '-n', image, '-s', '512']);
      else execFileSync('qemu-img', ['create', '-q', '-f', 'qcow2', image, '512M']);
      const uri = `${format}+file://${image}`;
      await host.call('Datapath.activate', { uri, domain: '5' });
      folder.undo.push(() =>
        // Also where the test fails half-way.
        execFileSync(entryFile(`datapath/${format}+file`, 'Datapath.detach'), ['test', uri, '5'], {
          env: { ...process.env, GFS2_SR_RUN_DIR: host.run },
        }),
      );
      return uri;
    },
  };
}

function newHost(format: string): Host {
  return new Host(join(folder.path, 'host'), `${format}+file`);
}

/** The disks that diagnostics show as paused, by their images' names. */
async function pausedOf(host: Host): Promise<readonly string[]> {
  const said = await host.call('Plugin.diagnostics', {});
  return [...said.matchAll(/\/([^/\n]+): paused/g)].map(([, name]) => name ?? '').sort();
}

/** Has a guest write more than there is room for, and waits until its disk is paused. */
async function fillUp({ host }: Disks, uri: string, name: string): Promise<Writer> {
  const writer = startWriter(await host.socket(uri), 7, 256);
  await vi.waitFor(async () => expect(await pausedOf(host)).toContain(name), patience);
  expect(writer.isWaiting()).toBe(true);
  return writer;
}

async function expectAllWritten({ host }: Disks, uri: string, writer: Writer): Promise<void> {
  expect(await writer.written).toEqual({ exitCode: 0, said: expect.not.stringMatching(/fail|error/i) });
  expect(hasWritten(await host.socket(uri), 7, 256)).toBe(true);
}

/** Looks at the image of a disk that was let go. */
function expectInOrder(format: string, uri: string): void {
  const image = uri.replace(/^[^/]*\/\//, '');
  expect(isFree(image)).toBe(true);
  if (format === 'vhd') execFileSync('vhd-util', ['check', '-n', image]);
  else execFileSync('qemu-img', ['check', '-q', '-f', 'qcow2', image]);
}

/** The process that watches the room of a host's disks. */
function watcherOf(host: Host): number {
  return Number(readFileSync(join(host.run, 'free-space/watcher'), 'utf8'));
}

/** The one that starts it again. */
function supervisorOf(watcher: number): number {
  return Number(/^PPid:\s*(\d+)/m.exec(readFileSync(`/proc/${watcher}/status`, 'utf8'))?.[1]);
}

async function isGone(pid: number): Promise<void> {
  while (existsSync(`/proc/${pid}`)) await sleep(5);
}

describe.each(['qcow2', 'vhd'])('in %s', (format) => {
  const skipped = format === 'vhd' && !hasBlktap;
  const note = format === 'vhd' ? needsBlktap : '';

  it.skipIf(skipped)(`a disk waits for space, and goes on with all its data${note}`, async () => {
    const disks = disksOf(format);
    disks.storage.leave(220);
    const uri = await disks.run('disk');
    const writer = await fillUp(disks, uri, 'disk');
    // It is no obstacle to those who come again.
    await disks.host.call('Datapath.activate', { uri, domain: '5' });
    expect(await pausedOf(disks.host)).toEqual(['disk']);
    disks.storage.makeRoom();
    await expectAllWritten(disks, uri, writer);
    expect(await pausedOf(disks.host)).toEqual([]);
  });

  it.skipIf(skipped)(`a disk is let go while it waits, and others still wait${note}`, async () => {
    const disks = disksOf(format);
    disks.storage.leave(220);
    const [one, two] = [await disks.run('one'), await disks.run('two')];
    const writer = await fillUp(disks, one, 'one');
    await vi.waitFor(async () => expect(await pausedOf(disks.host)).toEqual(['one', 'two']), patience);
    await writer.kill();
    await disks.host.call('Datapath.deactivate', { uri: one, domain: '5' });
    expectInOrder(format, one);
    expect(await pausedOf(disks.host)).toEqual(['two']);
    await disks.host.call('Datapath.detach', { uri: two, domain: '5' });
    expect(await pausedOf(disks.host)).toEqual([]);
  });
});

/** Has a call be asleep that works on a disk: it has the disk's record, and nobody else gets that. */
async function sleepWithRecord({ run }: Host): Promise<() => Promise<void>> {
  const [key = ''] = readdirSync(join(run, 'datapath'));
  const sleeper = spawn('flock', [join(run, 'datapath', key, 'lock'), 'cat']);
  sleeper.stdin.write('locked');
  await once(sleeper.stdout, 'data');
  return async () => {
    sleeper.stdin.end();
    await once(sleeper, 'close');
  };
}

/** Kills the watcher for good. */
async function killWatcher(host: Host): Promise<() => Promise<void>> {
  const watcher = watcherOf(host);
  for (const pid of [supervisorOf(watcher), watcher]) process.kill(pid, 'SIGKILL');
  await isGone(watcher);
  return async () => {};
}

describe('where nobody pauses it, a disk waits for space all the same', () => {
  const expectWaiting = async (format: string, prevent: typeof killWatcher): Promise<void> => {
    const disks = disksOf(format);
    const uri = await disks.run('disk');
    const allow = await prevent(disks.host);
    folder.undo.push(() => void allow());
    disks.storage.leave(30);
    const writer = startBusyWriter(await disks.host.socket(uri), 7, 48);
    await vi.waitFor(async () => expect(await pausedOf(disks.host)).toEqual(['disk']), patience);
    expect(disks.storage.free()).toBeLessThan(20);
    expect(writer.isWaiting()).toBe(true);
    await allow();
    const { params } = await disks.host.failure('Datapath.deactivate', { uri, domain: '5' });
    expect(params).toEqual(['DeviceInUse', expect.stringContaining('because its storage is full')]);
    disks.storage.makeRoom();
    expect(await writer.written).toEqual({ exitCode: 0, said: expect.not.stringMatching(/fail|error/i) });
    await disks.host.call('Datapath.deactivate', { uri, domain: '5' });
    expectInOrder(format, uri);
    await disks.host.call('Datapath.activate', { uri, domain: '5' });
    expect(await pausedOf(disks.host)).toEqual([]);
    expect(hasWritten(await disks.host.socket(uri), 7, 48)).toBe(true);
  };

  it('in qcow2, while a call on it is asleep', () => expectWaiting('qcow2', sleepWithRecord));
  it('in qcow2, when the watcher was killed with what starts it again', () =>
    expectWaiting('qcow2', killWatcher));
  it.skipIf(!hasBlktap)(`in vhd, when they were killed${needsBlktap}`, () =>
    expectWaiting('vhd', killWatcher),
  );
});

it('a disk that runs on full storage is not grown, and goes on', async () => {
  const disks = disksOf('qcow2');
  const uri = await disks.run('disk');
  await killWatcher(disks.host);
  disks.storage.leave(1);
  execFileSync('sh', ['-c', 'cat /dev/zero >"$0" 2>/dev/null || true', join(folder.path, 'storage/rest')]);
  vi.stubEnv('GFS2_SR_RUN_DIR', disks.host.run);
  vi.resetModules();
  const { withRunningDisk } = await import('../../datapath/running/index.ts');
  const grow = (): Promise<void> =>
    withRunningDisk(uri, async (disk) => await disk.grow?.(BigInt(2 ** 44), () => {}));
  await expect(grow()).rejects.toThrow('No space left on device; make space on its storage');
  const writer = startWriter(await disks.host.socket(uri), 7, 16);
  await vi.waitFor(async () => expect(await pausedOf(disks.host)).toEqual(['disk']), patience);
  disks.storage.makeRoom();
  expect(await writer.written).toEqual({ exitCode: 0, said: expect.not.stringMatching(/fail|error/i) });
  await grow();
});

/** QEMU's own test program writes as a disk's process does, and takes what that may choose from. */
it.each(['native', 'threads'])(
  '%s I/O waits again and again while there is a little space at a time',
  async (io) => {
    const { storage } = disksOf('qcow2');
    const image = join(folder.path, 'storage/disk');
    execFileSync('qemu-img', ['create', '-q', '-f', 'qcow2', image, '512M']);
    storage.leave(20);
    const writer = startBusyWriter(image, 7, 96, ['-f', 'qcow2', '-t', 'none', '-i', io], waitForSpace());
    for (; writer.isWaiting(); await sleep(100 * Math.random())) storage.makeRoom(4 * Math.random());
    expect(await writer.written).toEqual({ exitCode: 0, said: expect.not.stringMatching(/fail|error/i) });
    execFileSync('qemu-img', ['check', '-q', '-f', 'qcow2', image]);
    expect(hasWritten(image, 7, 96, 'qcow2')).toBe(true);
  },
);

it('space that a disk has waited for reads as zeros, whatever was stored there', async () => {
  const { storage } = disksOf('qcow2');
  const image = join(folder.path, 'storage/disk');
  writeFileSync(image, '');
  storage.leave(8);
  // The call that QEMU makes; fallocate(1) makes another one.
  const program =
    'import ctypes, os, sys; size = ctypes.c_int64(2**25); ' +
    'sys.exit(ctypes.CDLL(None).fallocate64(os.open(sys.argv[1], os.O_RDWR), 0, ctypes.c_int64(0), size) != 0)';
  const allocating = spawn('python3', ['-c', program, image], {
    env: { ...process.env, ...waitForSpace() },
  });
  const ended = once(allocating, 'exit');
  await vi.waitFor(() => expect(hasWaitingWrites(allocating.pid ?? 0)).toBe(true), patience);
  // After a first try that has failed, gfs2 can leave allocated blocks with old content.
  await vi.waitFor(() =>
    execFileSync('dd', ['if=/dev/urandom', `of=${image}`, 'count=8', 'conv=notrunc', 'status=none']),
  );
  storage.makeRoom();
  expect(await ended).toEqual([0, null]);
  expect(readFileSync(image).equals(Buffer.alloc(32 * 2 ** 20))).toBe(true);
});

describe('the watcher', () => {
  it.each(['it', 'what starts it again, too'])('when %s is killed, has a successor', async (what) => {
    const disks = disksOf('qcow2');
    disks.storage.leave(220);
    const uri = await disks.run('disk');
    const writer = await fillUp(disks, uri, 'disk');
    const watcher = watcherOf(disks.host);
    const supervisor = supervisorOf(watcher);
    if (what !== 'it') process.kill(supervisor, 'SIGKILL');
    process.kill(watcher, 'SIGKILL');
    await isGone(watcher);
    disks.storage.makeRoom();
    if (what !== 'it') {
      await isGone(supervisor);
      expect(await pausedOf(disks.host)).toEqual(['disk']);
      expect(await disks.host.call('Plugin.diagnostics', {})).toContain('not watched');
      await disks.host.call('Datapath.activate', { uri, domain: '5' });
    }
    await expectAllWritten(disks, uri, writer);
  });

  // Some containers do not allow it.
  it.runIf(spawnSync('chrt', ['--rr', '1', 'true']).status === 0)('runs in real time', async () => {
    const disks = disksOf('qcow2');
    await disks.run('disk');
    const threads = execFileSync('chrt', ['--all-tasks', '--pid', String(watcherOf(disks.host))], {
      encoding: 'utf8',
    });
    expect(new Set(threads.match(/SCHED_\w+/g))).toEqual(new Set(['SCHED_RR']));
  });

  it('pauses the disks of the filesystem that is full, and no others', async () => {
    const full = disksOf('qcow2');
    const free = disksOf('qcow2', 'other', full.host);
    full.storage.leave(220);
    const [paused, running] = [await full.run('paused'), await free.run('running')];
    const waiting = await fillUp(full, paused, 'paused');
    const writer = startWriter(await free.host.socket(running), 7, 256);
    await expectAllWritten(free, running, writer);
    expect(await pausedOf(full.host)).toEqual(['paused']);
    full.storage.makeRoom();
    await expectAllWritten(full, paused, waiting);
  });

  it('sees to others while one filesystem hangs', async () => {
    const full = disksOf('qcow2');
    const hanging = disksOf('qcow2', 'hanging', full.host);
    await hanging.run('hanging');
    full.storage.leave(220);
    const uri = await full.run('disk');
    const point = join(folder.path, 'hanging');
    const storage = await FakeFilesystem.mount(point);
    storage.hang();
    try {
      const writer = await fillUp(full, uri, 'disk');
      full.storage.makeRoom();
      await expectAllWritten(full, uri, writer);
    } finally {
      await storage.unmount();
    }
  });

  it('lives as long as a disk is written, and no longer', async () => {
    const host = newHost('qcow2');
    const image = join(folder.path, 'disk');
    execFileSync('qemu-img', ['create', '-q', '-f', 'qcow2', image, '64M']);
    const uri = `qcow2+file://${image}`;
    await host.call('Datapath.activate_readonly', { uri, domain: '5' });
    expect(await host.call('Plugin.diagnostics', {})).toContain('not watched');
    await host.call('Datapath.detach', { uri, domain: '5' });
    await host.call('Datapath.activate', { uri, domain: '5' });
    const watcher = watcherOf(host);
    await host.call('Datapath.activate', { uri, domain: '5' });
    expect(watcherOf(host)).toBe(watcher);
    await host.call('Datapath.detach', { uri, domain: '5' });
    await isGone(watcher);
    await host.call('Datapath.activate', { uri, domain: '5' });
    expect(await host.call('Plugin.diagnostics', {})).toContain('storage: watched');
    // Someone emptied /run: the disk is still seen to, and let go by its process.
    const successor = watcherOf(host);
    rmSync(host.run, { recursive: true });
    await host.call('Datapath.detach', { uri, domain: '5' });
    await isGone(successor);
  });
});
