/** The time of `gfs2-sr gc run` for one merge: below a small and a big running disk, and of much data against QEMU's own command. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { gfs2Sr } from '../test/support/command-line.ts';
import { volumeCaller } from '../test/support/xapi.ts';
import { DiskPlaces } from './disk-places.ts';
import { type Comparison, compare } from './measure.ts';
import { activateDisk } from './served-disks.ts';
import { fromStart } from './standby.ts';

const GiB = 1n << 30n;

/** @param onDisk a folder on a filesystem that takes direct I/O. */
export async function benchMerge(
  rounds: number,
  mebibytes: number,
  onDisk: string,
): Promise<Readonly<Record<string, Comparison>>> {
  using places = new DiskPlaces(onDisk);
  const environment = { ...places.environment, ...fromStart };
  const call = volumeCaller(environment);
  const path = mkdtempSync(join(places.images, 'merge-'));
  const given = {
    uuid: crypto.randomUUID(),
    configuration: { provider: 'path', path },
    name: 'bench',
    description: '',
  };
  const sr = await call('SR.attach', { configuration: await call('SR.create', given) });

  /** Merges an image with some new data into its parent. Both are frozen. */
  const merge = async (
    size: bigint,
    length: number,
    how: 'running' | 'stopped' | 'commit',
  ): Promise<number> => {
    const { key } = await call('Volume.create', { sr, name: 'disk', description: '', size, sharable: false });
    const locate = async (volume: string): Promise<readonly [uri: string, file: string]> => {
      const [uri = ''] = (await call('Volume.stat', { sr, key: volume })).uri;
      return [uri, decodeURIComponent(new URL(uri).pathname)];
    };
    const writeAndFreeze = async (start: number, count: number): Promise<string> => {
      execFileSync('qemu-io', [
        '-f',
        'qcow2',
        '-c',
        `write -P 7 ${start}M ${count}M`,
        (await locate(key))[1],
      ]);
      return (await call('Volume.snapshot', { sr, key })).key;
    };
    const [older, newer] = [await writeAndFreeze(0, 1), await writeAndFreeze(1, length)];
    const [uri, file] = await locate(key);
    const [, child] = await locate(newer);
    await call('Volume.destroy', { sr, key: older });
    let time: number;
    {
      await using _disk =
        how === 'running' ? await activateDisk('qcow2+file', file, environment, uri) : undefined;
      const start = performance.now();
      if (how === 'commit') execFileSync('qemu-img', ['commit', '-q', '-d', '-f', 'qcow2', child]);
      else if (!(await gfs2Sr(['gc', 'run', sr], environment)).stdout.includes(': 1 images merged'))
        throw new Error('nothing was merged');
      time = performance.now() - start;
    }
    for (const each of [key, newer]) await call('Volume.destroy', { sr, key: each });
    return time;
  };

  const bySize = { '1 GiB': () => merge(GiB, 1, 'running'), '2 TiB': () => merge(2048n * GiB, 1, 'running') };
  const byTool = {
    'qemu-img commit': () => merge(4n * GiB, mebibytes, 'commit'),
    'a stopped disk': () => merge(4n * GiB, mebibytes, 'stopped'),
    'a running disk': () => merge(4n * GiB, mebibytes, 'running'),
  };
  return {
    '1 MiB below a running disk': await compare(bySize, '1 GiB', rounds),
    [`${mebibytes} MiB`]: await compare(byTool, 'qemu-img commit', rounds),
  };
}
