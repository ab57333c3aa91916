/** The speed of disks inside a Xen guest, in requests for each instruction of the whole machine. */
import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { ensureBox } from '../../vagrant/box/build.ts';
import { type GuestDisk, Lun, type Way } from './disks.ts';
import { Machine } from './machine.ts';

const [KiB, MiB, GiB, TiB] = [2 ** 10, 2 ** 20, 2 ** 30, 2 ** 40];
const baseline = 'logical volume';

/** The result of one load on one disk. */
export interface GuestFigures {
  /** Requests for each 250 million instructions, which are a second of the machine. */
  readonly rate: number;
  /** The bytes of the LUN for each byte of the guest, with zeros that the LUN writes itself. */
  readonly bytes: number;
  /** Cache flushes at the LUN for each request. */
  readonly flushes: number;
}

/** The arguments of load.cc. */
interface Load {
  readonly kind: 'read' | 'write' | 'flush';
  readonly bytes: number;
  readonly depth: number;
  readonly count: number;
  readonly span: number;
  readonly step: number;
  /** Set if the load changes the disk, so that a second run would be another load. */
  readonly once?: true;
}

type Disks = Readonly<Record<string, GuestDisk>>;
type Ways = Readonly<Record<string, Way>>;
type Measure = (title: string, disks: Disks, load: Load) => Promise<void>;

/** The best of these runs counts, because timers of dom0 only add instructions. */
const runs = 3;

const small = { bytes: 4 * KiB, span: 64 * MiB, step: 7919 };
const large = { bytes: MiB, depth: 8, count: 32, span: 64 * MiB, step: 1 };

/** @param build has the package of the lab. */
export async function benchGuest(
  build: string,
  onResult: (title: string, figures: Readonly<Record<string, GuestFigures>>) => void,
): Promise<void> {
  const box = await ensureBox({ onProgress: (line) => process.stdout.write(`${line}\n`) });
  const folder = join(build, 'bench-guest');
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder);
  using machine = new Machine(box, join(build, 'lab-package'), folder);
  await machine.untilStarted();
  const measureAt =
    (lun: string): Measure =>
    async (title, disks, load) => {
      const figures: Record<string, GuestFigures> = {};
      for (const [name, disk] of Object.entries(disks))
        figures[name] = await measure(machine, lun, disk, load);
      onResult(title, figures);
    };
  await machine.run(
    'modprobe scsi_debug dev_size_mb=2800 delay=0 max_queue=192 && until [ -b /dev/sda ]; do sleep 0.1; done && echo none >/sys/block/sda/queue/scheduler',
  );
  const fast = new Lun(machine, '/dev/sda');
  await runOnFastLun(
    machine,
    { ...(await waysTo(machine, fast)), fast: await fast.sr(448 * MiB, 'raw') },
    measureAt('sda'),
  );
  // The disk in memory takes only the pages that are written.
  await machine.run(
    `modprobe brd rd_nr=1 rd_size=${(3 * TiB) / KiB} && dmsetup create slow --table '0 ${(3 * TiB) / 512} delay /dev/ram0 0 4 /dev/ram0 0 0'`,
  );
  const slow = await machine.run('echo dm-$(dmsetup info -c --noheadings -o minor slow)');
  const disks = await makeDisks(await waysTo(machine, new Lun(machine, '/dev/mapper/slow')), TiB);
  const places = { bytes: 4 * KiB, depth: 32, count: 1024, span: TiB, step: GiB / (4 * KiB) + 1 };
  for (const disk of Object.values(disks)) await send(machine, disk, { ...places, kind: 'write' });
  await measureAt(slow)('1 TiB with latency: reads, depth 32', disks, { ...places, kind: 'read' });
}

async function waysTo(machine: Machine, lun: Lun): Promise<Ways> {
  return {
    [baseline]: lun.logicalVolume,
    ...(machine.hasTapdisk ? { tapdisk3: lun.tapdisk(64 * MiB) } : {}),
    qcow2: await lun.sr(640 * MiB, 'qcow2'),
  };
}

async function makeDisks(ways: Ways, bytes: number): Promise<Disks> {
  const disks: Record<string, GuestDisk> = {};
  for (const [name, way] of Object.entries(ways)) disks[name] = await way(bytes);
  return disks;
}

async function runOnFastLun(machine: Machine, ways: Ways, measure: Measure): Promise<void> {
  const disks = await makeDisks(ways, 64 * MiB);
  await measure('first writes of 1 MiB, depth 8', disks, { ...large, kind: 'write', count: 64, once: true });
  // The first requests also map the buffers of each ring.
  for (const disk of Object.values(disks))
    await send(machine, disk, { ...small, kind: 'read', depth: 32, count: 128 });
  for (const kind of ['read', 'write'] as const) {
    await measure(`${kind}s of 4 KiB, depth 1`, disks, { ...small, kind, depth: 1, count: 200 });
    await measure(`${kind}s of 4 KiB, depth 32`, disks, { ...small, kind, depth: 32, count: 1000 });
    await measure(`${kind}s of 1 MiB, depth 8`, disks, { ...large, kind });
  }
  await measure('flushed writes of 4 KiB', disks, { ...small, kind: 'flush', depth: 1, count: 100 });
  for (const [name, disk] of Object.entries(disks)) {
    if (disk.limit === undefined) continue;
    await disk.limit('--requests 200 --bytes 20MiB');
    await measure(
      'a limit of 200 requests: reads of 4 KiB',
      { [name]: disk },
      { ...small, kind: 'read', depth: 32, count: 1000, once: true },
    );
    await disk.limit('--requests none');
    await measure(
      'a limit of 20 MiB: writes of 1 MiB',
      { [name]: disk },
      { ...large, kind: 'write', count: 100, once: true },
    );
    await disk.limit('--bytes none');
  }
  const empty = await makeDisks(ways, 256 * MiB);
  const scattered = { ...small, span: 256 * MiB, once: true } as const;
  await measure('scattered first writes of 4 KiB, depth 8', empty, {
    ...scattered,
    kind: 'write',
    depth: 8,
    count: 512,
  });
  await measure('flushed first writes of 4 KiB', empty, {
    ...scattered,
    kind: 'flush',
    depth: 1,
    count: 128,
    step: 6007,
  });
  const chains = Object.entries(disks).filter(
    ([name, { snapshot }]) => name === baseline || snapshot !== undefined,
  );
  for (const [, disk] of chains) {
    for (let layer = 1; layer < 10 && disk.snapshot !== undefined; layer++) {
      await disk.snapshot();
      await send(machine, disk, { ...small, kind: 'write', depth: 8, count: 64, step: 1001 + 202 * layer });
    }
    await send(machine, disk, { ...small, kind: 'read', depth: 32, count: 500 });
  }
  await measure('a chain of ten: reads of 4 KiB, depth 32', Object.fromEntries(chains), {
    ...small,
    kind: 'read',
    depth: 32,
    count: 1000,
  });
}

/** Answers the seconds of the machine. */
async function send(
  machine: Machine,
  { device }: GuestDisk,
  { kind, bytes, depth, count, span, step }: Load,
): Promise<number> {
  return (
    Number(await machine.run(`guest load ${[device, kind, bytes, depth, count, span, step].join(' ')}`)) / 1e9
  );
}

async function measure(machine: Machine, lun: string, disk: GuestDisk, load: Load): Promise<GuestFigures> {
  const counters = async (): Promise<{ sectors: number; flushes: number }> => {
    // Documentation/block/stat.rst of Linux.
    const fields = (await machine.run(`cat /sys/block/${lun}/stat`)).split(/\s+/).map(Number);
    return { sectors: (fields[2] ?? 0) + (fields[6] ?? 0), flushes: fields[15] ?? 0 };
  };
  await machine.run(`guest sync ${disk.device} && sync && settle`);
  const before = await counters();
  const times: number[] = [];
  while (times.length < (load.once ? 1 : runs)) times.push(await send(machine, disk, load));
  const after = await counters();
  const requests = load.count * times.length;
  return {
    rate: Math.round(load.count / Math.min(...times)),
    bytes: Number((((after.sectors - before.sectors) * 512) / (requests * load.bytes)).toFixed(2)),
    flushes: Number(((after.flushes - before.flushes) / requests).toFixed(2)),
  };
}
