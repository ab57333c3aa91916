/**
 * Virtual machines that start at once: for each, a clone of a disk, attached and activated. Against the bare commands that
 * make and serve an image, in as many processes.
 */
import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { qcow2Options } from '../test/support/qcow2-options.ts';
import { findStandby } from '../test/support/standby.ts';
import { datapathCaller, runProcess, volumeCaller } from '../test/support/xapi.ts';
import { DiskPlaces } from './disk-places.ts';
import { type Comparison, compare } from './measure.ts';
import { startQemuNbd } from './served-disks.ts';
import { fromStart, pause, type StandbyMemory, standbyMemory } from './standby.ts';

/** What came of it. */
export interface Crowd {
  readonly comparison: Comparison;
  /** What the processes take that stand by, on a host at rest and right after a crowd. */
  readonly atRest: StandbyMemory;
  readonly afterwards: StandbyMemory;
}

const machines = 16;
const bare = 'qemu-img create, qemu-nbd';

/**
 * Measures it.
 *
 * @param onDisk a folder on a filesystem that takes direct I/O.
 */
export async function benchCrowd(rounds: number, onDisk: string): Promise<Crowd> {
  using places = new DiskPlaces(onDisk);
  const { images, sockets, environment } = places;
  const run = environment.GFS2_SR_RUN_DIR;
  const folder = join(images, 'sr');
  mkdirSync(folder);
  const xapi = volumeCaller(environment);
  const configuration = await xapi('SR.create', {
    uuid: crypto.randomUUID(),
    configuration: { provider: 'path', path: folder },
    name: 'bench',
    description: '',
  });
  const sr = await xapi('SR.attach', { configuration });
  const template = { sr, name: 'template', description: '', size: 1n << 30n, sharable: false };
  const { key } = await xapi('Volume.snapshot', { sr, key: (await xapi('Volume.create', template)).key });
  const backing = join(images, 'template');
  await runProcess('qemu-img', ['create', '-q', '-f', 'qcow2', backing, '1G'], '');

  let atRest: StandbyMemory = { processes: 0, memory: 0 };
  let afterwards = atRest;
  const start = async (variables: Readonly<Record<string, string>>): Promise<number> => {
    const volumes = volumeCaller(variables);
    const disks = datapathCaller('qcow2+file', variables);
    const begin = performance.now();
    const started = await Promise.all(
      Array.from({ length: machines }, async (_, machine) => {
        const clone = await volumes('Volume.clone', { sr, key });
        const disk = { uri: clone.uri[0] ?? '', domain: String(machine + 1) };
        await disks('Datapath.attach', disk);
        await disks('Datapath.activate', disk);
        return { key: clone.key, disk };
      }),
    );
    const milliseconds = performance.now() - begin;
    afterwards = standbyMemory(run);
    for (const { key, disk } of started) {
      await disks('Datapath.deactivate', disk);
      await disks('Datapath.detach', disk);
      await volumes('Volume.destroy', { sr, key });
    }
    return milliseconds;
  };
  const startBare = async (): Promise<number> => {
    const begin = performance.now();
    const served = await Promise.all(
      Array.from({ length: machines }, async (_, machine) => {
        const image = join(images, `bare-${machine}`);
        const parent = ['-u', '-b', backing, '-F', 'qcow2'];
        await runProcess(
          'qemu-img',
          ['create', '-q', '-f', 'qcow2', '-o', qcow2Options, ...parent, image, '1G'],
          '',
        );
        return await startQemuNbd(image, join(sockets, `bare-${machine}.nbd`));
      }),
    );
    const milliseconds = performance.now() - begin;
    for (const [machine, disk] of served.entries()) {
      await disk[Symbol.asyncDispose]();
      rmSync(join(images, `bare-${machine}`));
    }
    return milliseconds;
  };
  const comparison = await compare(
    {
      [bare]: startBare,
      [`${machines} machines start`]: async () => {
        await rest(run);
        atRest = standbyMemory(run);
        return await start(environment);
      },
      [`${machines} machines start, nobody standing by`]: () => start({ ...environment, ...fromStart }),
    },
    bare,
    rounds,
  );
  await xapi('SR.destroy', { sr });
  return { comparison, atRest, afterwards };
}

/** Makes a host as it is when there was no crowd for some time: one process stands by for each plugin. */
async function rest(run: string): Promise<void> {
  const bundles = new Set<string>();
  for (const { pid, bundle } of findStandby(run).takers) {
    if (bundles.has(bundle)) stop(pid);
    bundles.add(bundle);
  }
  await pause();
}

function stop(pid: number): void {
  try {
    process.kill(pid, 'SIGTERM');
  } catch (error) {
    // The process has ended by itself.
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
  }
}
