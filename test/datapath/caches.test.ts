/** A running disk costs bounded memory, few writes of tables, and few system calls. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { cacheBudget } from '../../datapath/disks/cache-budget.ts';
import { useSr } from '../gc/use-sr.ts';
import { long } from '../support/long.ts';

const [KiB, MiB, GiB] = [2 ** 10, 2 ** 20, 2 ** 30];
const sr = useSr();

/** A number of the disk's process. */
function counter(file: 'io' | 'status', name: string, pid = sr.guests.processes()[0]): number {
  const text = readFileSync(`/proc/${pid}/${file}`, 'utf8');
  return Number(new RegExp(`^${name}:\\s+(\\d+)`, 'm').exec(text)?.[1]);
}

/** Reads or writes 4 KiB at the start of each step of a disk. */
function sweep(socket: string, size: number, step: number, ...more: readonly string[]): void {
  const counts = ['-c', `${size / step}`, '-S', `${step}`, '-s', '4096', '-d', '8'];
  execFileSync('qemu-img', ['bench', '-q', '-f', 'raw', ...counts, ...more, socket]);
}

it.each(['qcow2', 'raw'])(
  'after a snapshot on %s, a flushed first write of 4 KiB writes at most 12',
  async (format) => {
    const { host, guests } = sr;
    await host.makeSr({ 'image-format': format });
    const volume = await host.makeVolume(BigInt(64 * MiB));
    await sr.snapshot(volume);
    const guest = await guests.start(volume);
    await sr.snapshot(volume);
    await guest.write(1, 0, 4 * KiB);
    const before = counter('io', 'write_bytes');
    for (let block = 1; block <= 30; block++) await guest.write(1, block * 4 * KiB, 4 * KiB);
    const each = (counter('io', 'write_bytes') - before) / 30;
    expect(each).toBeGreaterThanOrEqual(4 * KiB);
    expect(each).toBeLessThanOrEqual(12 * KiB);
  },
);

it('a disk serves reads without waking itself through the kernel', async () => {
  const { host, guests } = sr;
  await host.makeSr();
  const volume = await host.makeVolume(BigInt(64 * MiB));
  await guests.start(volume);
  const socket = await guests.socket(volume);
  const before = counter('io', 'syscw');
  sweep(socket, 2000 * 4 * KiB, 4 * KiB, '-d', '1');
  expect(counter('io', 'syscw') - before).toBeLessThan(200);
});

// It writes 2 GiB of tables and clusters, beside the other tests.
it('a disk of 256 GiB with 29 snapshots takes less than 64 MiB', { ...long, timeout: 900_000 }, async () => {
  const { host, guests } = sr;
  await host.makeSr();
  const size = 256 * GiB;
  const volume = await host.makeVolume(BigInt(size));
  await guests.start(volume);
  const socket = await guests.socket(volume);
  for (let snapshots = 0; snapshots <= 29; snapshots++) {
    if (snapshots > 0) await sr.snapshot(volume);
    sweep(socket, size, GiB, '-w', '--pattern=1', '-o', `${MiB}`);
  }
  sweep(socket, size, 32 * MiB);
  expect(counter('status', 'RssAnon') * KiB).toBeLessThan(64 * MiB);
});

it(
  'large disks share the budget of the host, and get their caches back when the others stop',
  long,
  async () => {
    const { host, guests } = sr;
    await host.makeSr();
    /** The memory that all processes can take without asking the kernel. */
    const reserved = (): number =>
      guests.processes().reduce((sum, pid) => sum + counter('status', 'VmData', pid) * KiB, 0);
    const start = async (size: number) => {
      const volume = await host.makeVolume(BigInt(size));
      const guest = await guests.start(volume);
      await guest.write(7, 0);
      return { volume, guest };
    };
    const small = await start(GiB);
    const withoutCache = reserved();
    await guests.stop(small.volume, small.guest);
    const count = Math.ceil(cacheBudget() / (256 * MiB)) + 4;
    const [first, ...others] = await Array.fromAsync({ length: count }, () => start(2048 * GiB));
    const caches = (): number => reserved() - guests.processes().length * withoutCache;
    await expect.poll(caches, { timeout: 90_000 }).toBeLessThan(cacheBudget());
    for (const { volume, guest } of others) {
      await guest.expect(7, 0);
      await guests.stop(volume, guest);
    }
    await expect.poll(caches, { timeout: 90_000 }).toBeGreaterThan(200 * MiB);
    await first?.guest.expect(7, 0);
  },
);
