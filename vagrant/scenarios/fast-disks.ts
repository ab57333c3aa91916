import { strict as assert } from 'node:assert';
import type { LunName } from '../lab/target.ts';
import { blockSize } from './on-host/blocks.ts';
import type { Scenario } from './scenario.ts';
import { eventually } from './support/eventually.ts';
import { callDies, commandDies, imageFaultPoints, putFaultPoints } from './support/fault-points.ts';
import type { Host } from './support/host.ts';
import type { Volume } from './support/smapi.ts';
import {
  type ActiveDisk,
  activate,
  activateReadOnly,
  attachSr,
  detachSr,
  type Sr,
  slowReturn,
} from './support/sr.ts';
import { createVolume, temporarySr } from './support/temporary-sr.ts';
import { expectNoTraces } from './support/traces.ts';
import { checkBlocks, longestGap, startWriter, type Writer } from './support/writer.ts';

const lun: LunName = { target: 'pool', number: 1 };
const rounds = Number(process.env.LAB_ROUNDS ?? 20);
const mebibytes = 16;
/** A writer does not reach the end within a round, so no write hides a lost one. */
const room = (mebibytes << 20) / blockSize;
const guest = '7';

/** A running fast disk, and its writer. */
interface Written {
  readonly host: Host;
  readonly sr: Sr;
  readonly named: { readonly sr: string; readonly key: string };
  readonly disk: ActiveDisk;
  readonly writer: Writer;
}

export const fastDisks: Scenario = {
  name: 'fast-disks',
  title: 'a fast disk goes through snapshots, backups, merges and migrations while it is written',
  proves:
    'it leaves the kernel for a snapshot and returns after the merge, keeps its space, and loses no write when a call is killed at any step',
  hosts: 2,
  minutes: 20 + 5 * rounds,
  async run(stage) {
    const { hosts, host, target, step, afterwards } = stage;
    await stage.haveCluster();
    await Promise.all(hosts.map((each) => each.exec(['systemctl', 'stop', 'gfs2-sr-gc.timer'])));
    afterwards(() => Promise.all(hosts.map((each) => each.exec(['systemctl', 'start', 'gfs2-sr-gc.timer']))));
    const sr = await temporarySr(stage, host(1), lun, 'the SR of scenario fast-disks', 'fast');
    await attachSr(hosts, sr);
    for (const each of [host(1), host(2)]) afterwards((await putFaultPoints(each)).remove);
    const { raw } = await imageFaultPoints();
    const named = { sr: sr.uuid, key: (await createVolume(host(1), sr, 'fast', mebibytes)).key };
    await host(1).call('Volume.enable_cbt', named);
    let written = await start(host(1), sr, named);
    afterwards(async () => {
      await written.writer.stop().catch(() => {});
      await written.disk.deactivate().catch(() => {});
    });
    await step('a new fast disk', () => expectInKernel(written));
    await step('growth, in the kernel and with a snapshot', () => grow(written, raw.resize));
    await step('a clone, and a return that takes too long', () => cloneAndReturnLate(written));
    await step('a mirror, as for a move to another SR', async () => {
      const found = await mirror(written);
      written = await start(host(1), sr, named, written.writer);
      await collect(written);
      return found;
    });
    for (let round = 0; round < rounds; round++) {
      const pick = (points: readonly string[]): string => points[round % points.length] ?? '';
      const other = host(2 - (round % 2));
      await step(`round ${round + 1}, killed at ${pick(raw.snapshot)} and ${pick(raw.return)}`, async () => {
        const { host: own, writer } = written;
        await callDies(own, 'Volume.snapshot', named, pick(raw.snapshot));
        // Nobody makes another call meanwhile.
        await writer.more(4, 120);
        await backUp(written, other);
        await commandDies(own, ['gc', 'run', sr.uuid], pick(raw.return), slowReturn);
        await writer.more(4, 120);
        // Every third disk migrates as the killed collector has left it.
        if (round % 3 !== 2) await collect(written);
        written = await migrate(written, other);
        if (round % 3 === 2) await collect(written);
        return `${writer.count} blocks are there; the longest write took ${longestGap(writer).toFixed(1)} s`;
      });
    }
    await step('the end of the disk', async () => {
      await written.writer.stop();
      const found = await checkBlocks(written.host, written.disk.device, written.writer);
      await written.disk.deactivate();
      assert.match(
        (await host(1).exec(['gfs2-sr', 'sr', 'check', sr.uuid])).stdout,
        /^The SR is in order.\s*$/,
      );
      await detachSr(hosts, sr);
      for (const each of hosts) {
        await expectNoTraces(each, target);
        assert.equal(
          await each.sh('dmsetup ls | grep gfs2-sr- || true; ls /dev/gfs2-sr-hidden 2>/dev/null || true'),
          '',
        );
      }
      return `${found}; nothing is left`;
    });
  },
};

async function start(host: Host, sr: Sr, named: Written['named'], before?: Writer): Promise<Written> {
  const disk = await activate(host, await host.call('Volume.stat', named), guest);
  if (before !== undefined) await checkBlocks(host, disk.device, before);
  return { host, sr, named, disk, writer: await startWriter(host, disk.device, 1, { room, pause: 250 }) };
}

/** The disk is released by the URI that it was started with, whatever it has now. */
async function migrate({ sr, named, disk, writer }: Written, to: Host): Promise<Written> {
  await writer.stop();
  await disk.deactivate();
  return await start(to, sr, named, writer);
}

/** Reads a snapshot on another host, and lists the changes since that. Destroys all snapshots. */
async function backUp(written: Written, other: Host): Promise<void> {
  const { host, named, writer } = written;
  const { stamp, count } = writer;
  const full = await host.call('Volume.snapshot', named);
  assert.match(await below(written), /^nbd\d+$/);
  await writer.more(1, 120);
  const later = writer.count;
  const read = await activateReadOnly(other, full);
  await checkBlocks(other, read.device, { stamp, room, count });
  await read.deactivate();
  await writer.more(2, 120);
  const next = await host.call('Volume.snapshot', named);
  const keys = { sr: named.sr, key: full.key, key2: next.key, offset: 0n, length: -1n };
  const bitmap = Buffer.from((await other.call('Volume.list_changed_blocks', keys)).bitmap, 'base64');
  const isListed = (block: number): boolean =>
    ((bitmap[block >> 7] ?? 0) & (0x80 >> ((block >> 4) & 7))) !== 0;
  assert(isListed(later + 1), 'a changed block is not listed');
  assert(!isListed(room - 1), 'an unchanged block is listed');
  await destroySnapshots(written);
}

async function cloneAndReturnLate(written: Written): Promise<string> {
  const { host, sr, named, writer } = written;
  const { stamp, count } = writer;
  const clone = await activate(host, await host.call('Volume.clone', named));
  const found = await checkBlocks(host, clone.device, { stamp, room, count });
  await clone.deactivate();
  await destroySnapshots(written);
  await host.exec(['env', 'GFS2_SR_RETURN_MS=1', 'gfs2-sr', 'gc', 'run', sr.uuid], { timeout: 600_000 });
  await writer.more(2, 120);
  assert.match(await below(written), /^nbd\d+$/);
  await collect(written);
  return `in the clone, ${found}; the disk returns at the next pass`;
}

/** Mirrors the disk into a thin one, and stops both. The calls keep the URI that the disk had before. */
async function mirror(written: Written): Promise<string> {
  const { host, sr, named, disk, writer } = written;
  const source = await host.call('Volume.stat', named);
  const { key } = await createVolume(host, sr, 'the mirror', Number(source.virtual_size >> 20n));
  await host.exec(['gfs2-sr', 'volume', 'convert', key, '--to', 'thin'], { timeout: 300_000 });
  const target = await activate(host, await host.call('Volume.stat', { ...named, key }));
  const raw = { scheme: 'raw+file' };
  const request = { uri: source.uri[0] ?? '', domain: guest, remote: target.server ?? '' };
  const operation = await host.call('Data.mirror', request, raw);
  await eventually('the mirror', { within: 300 }, async () =>
    assert((await host.call('Data.stat', { operation }, raw)).complete),
  );
  await writer.more(4, 120);
  await writer.stop();
  await disk.deactivate();
  await host.call('Data.destroy', { operation }, raw);
  const found = await checkBlocks(host, target.device, writer);
  await target.deactivate();
  await host.call('Volume.destroy', { ...named, key });
  return `in the mirror, ${found}`;
}

async function destroySnapshots({ host, named: { sr, key } }: Written): Promise<void> {
  for (const each of await host.call('SR.ls', { sr }))
    if (each.key !== key) await host.call('Volume.destroy', { sr, key: each.key });
}

async function collect(written: Written): Promise<void> {
  await written.host.exec(['env', ...slowReturn, 'gfs2-sr', 'gc', 'run', written.sr.uuid], {
    timeout: 600_000,
  });
  await written.writer.more(2, 120);
  await expectInKernel(written);
}

async function grow(written: Written, points: readonly string[]): Promise<string> {
  const { host, named, disk, writer } = written;
  let size = BigInt(mebibytes << 20);
  const growOnce = async (point?: string): Promise<void> => {
    size += 4n << 20n;
    if (point !== undefined) await callDies(host, 'Volume.resize', { ...named, new_size: size }, point);
    await host.call('Volume.resize', { ...named, new_size: size });
    assert.equal(BigInt(await host.sh('blockdev --getsize64 "$1"', [disk.device])), size);
  };
  for (const point of points) await growOnce(point);
  await expectInKernel(written);
  await host.call('Volume.snapshot', named);
  await growOnce();
  await destroySnapshots(written);
  await collect(written);
  return `${size} bytes; the longest write took ${longestGap(writer).toFixed(1)} s`;
}

/** The devices below the one that the guest has open. A second loop device takes the flushes for a LUN with a write cache. */
async function below({ host, disk }: Written): Promise<string> {
  return (await host.sh('ls "/sys/block/$(basename "$(readlink -f "$1")")/slaves"', [disk.device])).trim();
}

async function expectInKernel(written: Written): Promise<string> {
  const { host, sr, named, disk } = written;
  const volume: Volume = await host.call('Volume.stat', named);
  assert.match(volume.uri[0] ?? '', /^raw\+file:/);
  assert.match(await below(written), /^loop\d+(\s+loop\d+)?$/);
  const script = [
    'blkdiscard -o $((15 << 20)) -l $((1 << 20)) "$1" 2>/dev/null && echo "a discard has passed"',
    'ls /run/gfs2-iscsi-sr/disk 2>/dev/null || true',
    'stat -c "%b %s" "$2"/images/*',
  ].join('; ');
  const found = await host.sh(script, [disk.device, host.mountPoint(sr.uuid)]);
  const [, blocks, length] = /^(\d+) (\d+)\s*$/.exec(found) ?? assert.fail(found);
  assert.equal(BigInt(length ?? 0), volume.virtual_size);
  assert(BigInt(blocks ?? 0) * 512n >= volume.virtual_size, `the image has lost space: ${found}`);
  return `one image with all its ${length} bytes, below a loop device that takes no discards`;
}
