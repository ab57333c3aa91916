import { strict as assert } from 'node:assert';
import type { LunName } from '../lab/target.ts';
import { blockSize } from './on-host/blocks.ts';
import type { Scenario } from './scenario.ts';
import { becomeDom0 } from './support/dom0.ts';
import { eventually } from './support/eventually.ts';
import { callDies, commandDies, imageFaultPoints, putFaultPoints } from './support/fault-points.ts';
import { stopGcTimers } from './support/gc-timers.ts';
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
import { GuestWriter, guestDisk, XenGuest } from './support/xen-guest.ts';

const lun: LunName = { target: 'pool', number: 1 };
const rounds = Number(process.env.LAB_ROUNDS ?? 20);
const mebibytes = 16;
/** A writer does not reach the end within a round, so no write hides a lost one. */
const room = (mebibytes << 20) / blockSize;
/** Milliseconds after each block, because the guest shares one emulated processor with its dom0. */
const pause = 500;

/** A dom0 and its guest. */
interface Place {
  readonly host: Host;
  readonly guest: XenGuest;
}

/** A running fast disk, and its writer. */
interface Written extends Place {
  readonly sr: Sr;
  readonly named: { readonly sr: string; readonly key: string };
  readonly disk: ActiveDisk;
  readonly writer: GuestWriter;
}

export const fastDisks: Scenario = {
  name: 'fast-disks',
  title: 'a fast disk goes through snapshots, backups, merges and migrations while a guest of Xen writes',
  proves:
    'it leaves the kernel for a snapshot and returns after the merge, keeps its space, and loses no write when a call is killed at any step',
  hosts: 2,
  minutes: 40 + 10 * rounds,
  async run(stage) {
    const { hosts, host, target, step, afterwards } = stage;
    const both = [host(1), host(2)];
    await Promise.all(both.map((each) => becomeDom0(stage, each)));
    await stage.haveCluster();
    await stopGcTimers(stage);
    const sr = await temporarySr(stage, host(1), lun, 'the SR of scenario fast-disks', 'fast');
    await attachSr(hosts, sr);
    for (const each of both) afterwards((await putFaultPoints(each)).remove);
    const { raw } = await imageFaultPoints();
    const named = { sr: sr.uuid, key: (await createVolume(host(1), sr, 'fast', mebibytes)).key };
    await host(1).call('Volume.enable_cbt', named);
    const [first, second] = await Promise.all([startGuest(host(1)), startGuest(host(2))]);
    let written = await start(first, sr, named);
    afterwards(async () => {
      for (const { guest } of [first, second]) await guest.destroy();
      await written.disk.deactivate().catch(() => {});
    });
    await step('a new fast disk', () => expectInKernel(written));
    await step('growth, in the kernel and with a snapshot', () => grow(written, raw.resize));
    await step('a clone, and a return that takes too long', () => cloneAndReturnLate(written));
    await step('a mirror, as for a move to another SR', async () => {
      const found = await mirror(written);
      written = await start(first, sr, named, written.writer);
      await collect(written);
      return found;
    });
    for (let round = 0; round < rounds; round++) {
      const pick = (points: readonly string[]): string => points[round % points.length] ?? '';
      const other = round % 2 === 0 ? second : first;
      await step(`round ${round + 1}, killed at ${pick(raw.snapshot)} and ${pick(raw.return)}`, async () => {
        const { host: own, writer } = written;
        await callDies(own, 'Volume.snapshot', named, pick(raw.snapshot));
        // Nobody makes another call meanwhile.
        await writer.more(4);
        await backUp(written, other.host);
        await commandDies(own, ['gc', 'run', sr.uuid], pick(raw.return), slowReturn);
        await writer.more(4);
        // Every third disk migrates as the killed collector has left it.
        if (round % 3 !== 2) await collect(written);
        written = await migrate(written, other);
        if (round % 3 === 2) await collect(written);
        return `${await writer.count()} blocks of the guest are there`;
      });
    }
    await step('the end of the disk', async () => {
      await written.writer.stop();
      const found = await written.writer.check(written.host, written.disk.device);
      await stop(written);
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

async function startGuest(host: Host): Promise<Place> {
  return { host, guest: await XenGuest.start(host, 'guest') };
}

async function start(
  { host, guest }: Place,
  sr: Sr,
  named: Written['named'],
  before?: GuestWriter,
): Promise<Written> {
  const disk = await activate(host, await host.call('Volume.stat', named), await guest.domain());
  await before?.check(host, disk.device);
  const plugged = guestDisk(disk, 'xvda', 'phy');
  await guest.plug(plugged);
  const writer = new GuestWriter(guest, plugged, String(Date.now()), room);
  await writer.start(pause);
  await writer.more(1);
  return { host, guest, sr, named, disk, writer };
}

/** The disk is released by the URI that it was started with, whatever it has now. */
async function stop({ guest, disk, writer }: Written): Promise<void> {
  await writer.stop();
  await guest.unplug(guestDisk(disk, 'xvda', 'phy'));
  await disk.deactivate();
}

/** Only the disk migrates: the guest of the other host continues with it. */
async function migrate(written: Written, to: Place): Promise<Written> {
  await stop(written);
  return await start(to, written.sr, written.named, written.writer);
}

/** Reads a snapshot on another host, and lists the changes since that. Destroys all snapshots. */
async function backUp(written: Written, other: Host): Promise<void> {
  const { host, named, writer } = written;
  const count = await writer.count();
  const full = await host.call('Volume.snapshot', named);
  assert.match(await below(written), /^nbd\d+$/);
  await writer.more(1);
  const later = await writer.count();
  const read = await activateReadOnly(other, full);
  await writer.check(other, read.device, count);
  await read.deactivate();
  await writer.more(2);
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
  const count = await writer.count();
  const clone = await activate(host, await host.call('Volume.clone', named));
  const found = await writer.check(host, clone.device, count);
  await clone.deactivate();
  await destroySnapshots(written);
  await host.exec(['env', 'GFS2_SR_RETURN_MS=1', 'gfs2-sr', 'gc', 'run', sr.uuid], { timeout: 600_000 });
  await writer.more(2);
  assert.match(await below(written), /^nbd\d+$/);
  await collect(written);
  return `in the clone, ${found}; the disk returns at the next pass`;
}

/** Mirrors the disk into a thin one, and stops both. The calls keep the URI that the disk had before. */
async function mirror(written: Written): Promise<string> {
  const { host, guest, sr, named, writer } = written;
  const source = await host.call('Volume.stat', named);
  const { key } = await createVolume(host, sr, 'the mirror', Number(source.virtual_size >> 20n));
  await host.exec(['gfs2-sr', 'volume', 'convert', key, '--to', 'thin'], { timeout: 300_000 });
  const target = await activate(host, await host.call('Volume.stat', { ...named, key }));
  const raw = { scheme: 'raw+file' };
  const request = { uri: source.uri[0] ?? '', domain: await guest.domain(), remote: target.server ?? '' };
  const operation = await host.call('Data.mirror', request, raw);
  await eventually('the mirror', { within: 300 }, async () =>
    assert((await host.call('Data.stat', { operation }, raw)).complete),
  );
  await writer.more(4);
  await stop(written);
  await host.call('Data.destroy', { operation }, raw);
  const found = await writer.check(host, target.device);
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
  await written.writer.more(2);
  await expectInKernel(written);
}

async function grow(written: Written, points: readonly string[]): Promise<string> {
  const { host, guest, named, disk } = written;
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
  await guest.run(`grep -qx ${size / 512n} /sys/block/xvda/size`);
  return `the guest sees ${size} bytes`;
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
    'blkdiscard -f -o $((15 << 20)) -l $((1 << 20)) "$1" 2>/dev/null && echo "a discard has passed"',
    'ls /run/gfs2-iscsi-sr/disk 2>/dev/null || true',
    'stat -c "%b %s" "$2"/images/*',
  ].join('; ');
  const found = await host.sh(script, [disk.device, host.mountPoint(sr.uuid)]);
  const [, blocks, length] = /^(\d+) (\d+)\s*$/.exec(found) ?? assert.fail(found);
  assert.equal(BigInt(length ?? 0), volume.virtual_size);
  assert(BigInt(blocks ?? 0) * 512n >= volume.virtual_size, `the image has lost space: ${found}`);
  return `one image with all its ${length} bytes, below a loop device that takes no discards`;
}
