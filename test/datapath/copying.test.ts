/** Copies and mirrors of running disks, as storage migration asks for them: guests go on, and lose nothing. */
import { execFileSync } from 'node:child_process';
import { readFileSync, statSync } from 'node:fs';
import { connect, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { describe, expect, it, vi } from 'vitest';
import type { Operation, Result } from '../../src/smapi/interface.ts';
import { collectGarbage } from '../gc/collector.ts';
import { read } from '../support/disk.ts';
import { Guest } from '../support/guest.ts';
import { VolumeHost } from '../support/volume-host.ts';
import { startBusyWriter } from '../support/writer.ts';
import { diskProcesses, Host, useFolder } from './host.ts';

const MiB = 1 << 20;
const folder = useFolder();

/** A disk that runs. */
interface Running {
  readonly image: string;
  readonly uri: string;
  /** As QEMU's tools name it. */
  readonly disk: string;
  /** As xapi names it to who mirrors something to it. */
  readonly remote: string;
  readonly pid: number;
}

function host(): Host {
  return new Host(join(folder.path, 'run'), 'qcow2+file');
}

async function run(name: string, size = 64 * MiB): Promise<Running> {
  const image = join(folder.path, `${name}.qcow2`);
  execFileSync('qemu-img', ['create', '-q', '-f', 'qcow2', image, String(size)]);
  const before = diskProcesses(folder.path);
  const uri = `qcow2+file://${image}`;
  await host().call('Datapath.activate', { uri, domain: '1' });
  const disk = await host().socket(uri);
  const socket = disk.split(':')[2] ?? '';
  const [pid = 0] = diskProcesses(folder.path).filter((each) => !before.includes(each));
  return { image, uri, disk, remote: `nbd+unix:///disk?socket=${encodeURIComponent(socket)}`, pid };
}

async function letGo(...disks: readonly Running[]): Promise<void> {
  for (const { uri } of disks) await host().call('Datapath.deactivate', { uri, domain: '1' });
}

async function start(
  call: 'Data.copy' | 'Data.mirror',
  from: Running,
  to: Pick<Running, 'remote'>,
): Promise<Operation> {
  const parameters = { uri: from.uri, domain: '1', remote: to.remote };
  return call === 'Data.copy'
    ? await host().call(call, { ...parameters, blocklist: { blocksize: MiB, ranges: [[0n, 64n]] } })
    : await host().call(call, parameters);
}

async function untilOver(operation: Operation, disks = host()): Promise<Result<'Data.stat'>> {
  return await disks.untilOver(operation);
}

/** A mirror fails only once it has to write something, which may be after its guest had its answer. */
async function untilFailed(operation: Operation): Promise<void> {
  await vi.waitFor(async () => expect(await untilOver(operation)).toEqual(failed), 30_000);
}

/** A server before a disk, which can be held: then it takes another mebibyte, and nothing more until it is released. */
async function standBefore({ disk }: Running): Promise<{ remote: string; hold(): void; release(): void }> {
  const path = join(folder.path, 'between');
  const clients = new Set<Socket>();
  let left = Number.POSITIVE_INFINITY;
  const server = createServer((client) => {
    const target = connect(disk.split(':')[2] ?? '');
    clients.add(client);
    target.on('error', () => {}).pipe(client);
    client
      .on('data', (chunk) => {
        target.write(chunk);
        left -= chunk.length;
        if (left < 0) client.pause();
      })
      .on('error', () => {})
      .on('close', () => target.destroy());
  });
  server.unref();
  await new Promise<void>((resolve) => server.listen(path, resolve));
  return {
    remote: `nbd:unix:${path}:exportname=disk`,
    hold() {
      left = MiB;
    },
    release() {
      left = Number.POSITIVE_INFINITY;
      for (const client of clients) client.resume();
    },
  };
}

async function write(disk: Running, byte: number, offset: number, length?: number): Promise<void> {
  const guest = new Guest(disk.disk);
  await guest.write(byte, offset, length);
  await guest.leave();
}

function areAlike(one: Running, other: Running): boolean {
  return execFileSync('qemu-img', ['compare', one.image, other.image], { encoding: 'utf8' }).includes(
    'identical',
  );
}

/** Somebody was told that a mirror is complete, and may be about to start the guest on it. */
async function expectLost({ uri }: Running): Promise<void> {
  const lost = await host().failure('Datapath.deactivate', { uri, domain: '1' });
  expect(lost.params).toEqual(['MirrorFailed', expect.stringContaining('may lack the latest writes')]);
}

const complete = { failed: false, complete: true };
const failed = { failed: true, complete: false };

describe('a mirror', () => {
  it('is like the disk when that is let go, whatever its guest wrote until then', async () => {
    const [from, to] = [await run('from'), await run('to')];
    const writer = startBusyWriter(from.disk, 5, 48);
    const operation = await start('Data.mirror', from, to);
    expect(await untilOver(operation)).toEqual(complete);
    expect((await writer.written).exitCode).toBe(0);
    await write(from, 6, 50 * MiB);
    await letGo(from, to);
    expect(areAlike(from, to)).toBe(true);
    expect(await untilOver(operation)).toEqual(complete);
    await host().call('Data.destroy', { operation });
    expect(await host().call('Data.ls', {})).toEqual([]);
  });

  it('takes no space for the parts that its guest has never written, or has trimmed', async () => {
    const [from, to] = [await run('from', 8192 * MiB), await run('to', 8192 * MiB)];
    const guest = new Guest(from.disk);
    await guest.write(1, 0, 48 * MiB);
    await guest.trim(2 * MiB, 46 * MiB);
    await untilOver(await start('Data.mirror', from, to));
    await guest.leave();
    await letGo(from, to);
    execFileSync('qemu-img', ['compare', from.image, to.image]);
    expect(statSync(to.image).blocks * 512).toBeLessThan(4 * MiB);
  });

  it.each(['copy.recorded', 'copy.begun'])(
    'whose call was killed after %s hurts nobody, and another one takes its place',
    async (fault) => {
      const [from, to, next] = [await run('from'), await run('to'), await run('next')];
      const { uri } = from;
      const ended = await host().start(
        'Data.mirror',
        { uri, domain: '1', remote: to.remote },
        { environment: { GFS2_SR_FAULT: fault } },
      );
      expect(ended.signal).toBe('SIGKILL');
      await write(from, 1, 0);
      const [left] = await host().call('Data.ls', {});
      await untilOver(left as Operation);
      expect(await untilOver(await start('Data.mirror', from, next))).toEqual(complete);
      expect(await untilOver(left as Operation)).toEqual(failed);
      await letGo(from, to, next);
      expect(areAlike(from, next)).toBe(true);
    },
  );

  it('has failed when its target says nothing for long, or dies, and the guest goes on', {
    timeout: 120_000,
  }, async () => {
    const [from, silent, dead] = [await run('from'), await run('silent'), await run('dead')];
    await write(from, 1, 0);
    const target = await standBefore(silent);
    const first = await start('Data.mirror', from, target);
    expect(await untilOver(first)).toEqual(complete);
    target.hold();
    await write(from, 2, 0, 4 * MiB);
    await untilFailed(first);
    target.release();
    const second = await start('Data.mirror', from, dead);
    await untilOver(second);
    process.kill(dead.pid, 'SIGKILL');
    await write(from, 3, 0);
    await expectLost(from);
    await letGo(from, dead);
    // One that takes long to end says that the call has to be repeated.
    await vi.waitFor(() => letGo(silent), 60_000);
    expect(await untilOver(second)).toEqual(failed);
  });

  it('that was complete may not be gone on with when it has failed since, whatever was asked meanwhile', async () => {
    const [from, dead] = [await run('from'), await run('dead')];
    const operation = await start('Data.mirror', from, dead);
    expect(await untilOver(operation)).toEqual(complete);
    process.kill(dead.pid, 'SIGKILL');
    await write(from, 1, 0);
    // xapi asks once more, and does not mind the answer.
    await untilFailed(operation);
    await expectLost(from);
    // A VM that is shut down minds no errors: the next one gets the disk.
    await host().call('Datapath.activate', { uri: from.uri, domain: '2' });
    await host().call('Datapath.deactivate', { uri: from.uri, domain: '2' });
    await letGo(dead);
  });

  it('has failed when its disk dies', async () => {
    const [from, to] = [await run('from'), await run('to')];
    const operation = await start('Data.mirror', from, to);
    process.kill(from.pid, 'SIGKILL');
    expect(await untilOver(operation)).toEqual(failed);
    await letGo(from, to);
  });

  it('that was complete may not be gone on with when its disk has died since', async () => {
    const [from, to] = [await run('from'), await run('to')];
    expect(await untilOver(await start('Data.mirror', from, to))).toEqual(complete);
    process.kill(from.pid, 'SIGKILL');
    await expectLost(from);
    await letGo(from, to);
  });

  it('that was complete does not keep its disk from being let go once somebody has begun anew with that', async () => {
    const [from, to] = [await run('from'), await run('to')];
    expect(await untilOver(await start('Data.mirror', from, to))).toEqual(complete);
    process.kill(from.pid, 'SIGKILL');
    await host().call('Datapath.detach', { uri: from.uri, domain: '1' });
    await host().call('Datapath.activate', { uri: from.uri, domain: '2' });
    await host().call('Datapath.deactivate', { uri: from.uri, domain: '2' });
    await letGo(to);
  });

  it('is one at a time, and can be cancelled', async () => {
    const [from, to, other] = [await run('from'), await run('to'), await run('other')];
    await write(from, 1, 0, 16 * MiB);
    const target = await standBefore(to);
    target.hold();
    const operation = await start('Data.mirror', from, target);
    const second = { uri: from.uri, domain: '1', remote: other.remote };
    expect((await host().failure('Data.mirror', second)).params[0]).toBe('CopyUnderWay');
    expect((await host().failure('Data.destroy', { operation })).params[0]).toBe('CopyUnderWay');
    target.release();
    await host().call('Data.cancel', { operation });
    expect(await untilOver(operation)).toEqual(failed);
    await host().call('Data.destroy', { operation });
    expect((await host().failure('Data.stat', { operation })).params[0]).toBe('OperationUnknown');
    await letGo(from, to, other);
  });
});

it('a volume is snapshotted while its disk is mirrored, merged afterwards, and does not grow meanwhile', async () => {
  using volumes = new VolumeHost();
  const sr = await volumes.makeSr();
  const disks = new Host(volumes.environment.GFS2_SR_RUN_DIR, 'qcow2+file');
  const { key, uri } = await volumes.makeVolume(BigInt(64 * MiB));
  const from = { uri: uri[0] ?? '', domain: '1' };
  const disk = await disks.socket(from.uri);
  await disks.call('Datapath.activate', from);
  const guest = new Guest(disk);
  const to = await run('to');
  await guest.write(1, 0, 16 * MiB);

  const operation = await disks.call('Data.mirror', { ...from, remote: to.remote });
  const first = await volumes.call('Volume.snapshot', { sr, key });
  const grown = await volumes.failure('Volume.resize', { sr, key, new_size: BigInt(128 * MiB) });
  expect(grown.params).toEqual(['VolumeInUse', expect.stringContaining('while it is copied')]);
  const second = await volumes.call('Volume.snapshot', { sr, key });
  for (const snapshot of [first, second]) await volumes.call('Volume.destroy', { sr, key: snapshot.key });
  expect(await collectGarbage(volumes)).toMatch(/: 0 images merged, left for later: 1 in use/);
  await guest.write(2, 20 * MiB);
  expect(await untilOver(operation, disks)).toEqual(complete);
  const third = await volumes.call('Volume.snapshot', { sr, key });
  await guest.write(3, 21 * MiB);
  await guest.leave();
  await disks.call('Datapath.deactivate', from);
  await letGo(to);
  expect(await collectGarbage(volumes)).toMatch(/: [1-9] images? merged/);

  const plain = join(folder.path, 'plain');
  execFileSync('qemu-img', ['convert', '-O', 'raw', to.image, plain]);
  const mirrored = readFileSync(plain);
  expect(mirrored.equals(read(await volumes.call('Volume.stat', { sr, key })))).toBe(true);
  expect([mirrored[0], mirrored[20 * MiB], mirrored[21 * MiB]]).toEqual([1, 2, 3]);
  await volumes.call('Volume.destroy', { sr, key: third.key });
});

it('a copy ends when it is like the disk', async () => {
  const [from, to] = [await run('from'), await run('to')];
  await write(from, 1, 0);
  expect(await untilOver(await start('Data.copy', from, to))).toEqual(complete);
  await write(from, 2, 0);
  const copied = new Guest(to.disk);
  await copied.expect(1, 0);
  await copied.leave();
  await letGo(from, to);
});

it('a disk is written on a connection that xapi hands over, as of a tapdisk', async () => {
  const disk = await run('to');
  // QEMU leaves a client that does not answer its greeting for 10 s.
  for (const pause of ['0', '11']) {
    const socket = await host().call('Datapath.import_activate', { uri: disk.uri, domain: 'MIR123456' });
    const size = execFileSync(
      '/usr/bin/python3',
      [join(import.meta.dirname, 'hand-over.py'), socket, pause],
      {
        encoding: 'utf8',
      },
    );
    expect(Number(size)).toBe(64 * MiB);
  }
  const guest = new Guest(disk.disk);
  await guest.expect(7, 0);
  await guest.leave();
  await letGo(disk);
});

describe('what cannot be copied', () => {
  it('is refused in a sentence', async () => {
    const [from, small] = [await run('from'), await run('small', 32 * MiB)];
    const { uri } = from;
    const refusal = async (at: Host, parameters: { uri: string; remote: string }): Promise<string> =>
      (await at.failure('Data.mirror', { domain: '1', ...parameters })).params.join(': ');
    expect(await refusal(host(), { uri, remote: small.remote })).toMatch(/^TargetTooSmall: .* has 67108864 /);
    expect(await refusal(host(), { uri, remote: 'nbd+unix:///disk' })).toMatch(/^BadRemote: /);
    const raw = new Host(join(folder.path, 'run'), 'raw+file');
    const ofRaw = { uri: `raw+file://${folder.path}/disk.raw`, remote: small.remote };
    expect(await refusal(raw, ofRaw)).toMatch(/^CopyUnsupported: .* Only qcow2 disks/);
    await letGo(from, small);
    expect(await refusal(host(), { uri, remote: small.remote })).toMatch(/^DiskInactive: /);
  });
});
