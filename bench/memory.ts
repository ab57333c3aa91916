/** The memory of many busy qcow2 disks. */
import { execa } from 'execa';
import { listProcesses, readText } from '../src/proc.ts';
import { DiskPlaces } from './disk-places.ts';
import { runVolumes } from './running-volumes.ts';

const [KiB, MiB, GiB] = [2 ** 10, 2 ** 20, 2 ** 30];
const size = 64 * GiB;

/** Options of `qemu-img bench`. */
const loads = [
  // Gives the image all its tables, and then reads every part of them.
  ['-w', '-s', 4 * KiB, '-S', GiB, '-c', size / GiB],
  ['-s', 4 * KiB, '-S', 32 * MiB, '-c', size / (32 * MiB)],
  // The kernel's client sends at most 128 KiB at once.
  ['-w', '-s', 128 * KiB, '-c', 128],
  ['-s', 128 * KiB, '-c', 512],
];

/**
 * Answers the MiB that the processes of some disks take together (PSS): idle, and at most while all are busy.
 *
 * @param onDisk a folder on a filesystem that takes direct I/O.
 */
export async function benchMemory(disks: number, onDisk: string): Promise<Readonly<Record<string, number>>> {
  using places = new DiskPlaces(onDisk);
  await using volumes = await runVolumes(places);
  const servers: string[] = [];
  while (servers.length < disks) servers.push((await volumes.start(size)).server);
  const pids = listProcesses().filter((pid) => {
    const words = readText(`/proc/${pid}/cmdline`) ?? '';
    return words.includes('qemu-storage-daemon') && words.includes(places.images);
  });
  if (pids.length !== disks) throw new Error(`${disks} disks have ${pids.length} processes.`);
  const sizeOf = (pid: number): number =>
    Number(/^Pss:\s+(\d+)/m.exec(readText(`/proc/${pid}/smaps_rollup`) ?? '')?.[1]);
  const measure = (): number => Math.round(pids.reduce((sum, pid) => sum + sizeOf(pid), 0) / KiB);
  const idle = measure();
  const busy: number[] = [];
  using _sampling = setInterval(() => busy.push(measure()), 1_000);
  for (const load of loads) {
    const args = ['bench', '-f', 'raw', '-d', '32', '--pattern', '7', ...load.map(String)];
    await Promise.all(servers.map((server) => execa('qemu-img', [...args, server])));
    busy.push(measure());
  }
  return { disks, idle, busy: Math.max(...busy) };
}
