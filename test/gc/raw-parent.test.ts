/** Images are merged into a raw one below a running disk. */
import { statSync } from 'node:fs';
import { expect, it } from 'vitest';
import type { Volume } from '../../src/smapi/interface.ts';
import { runningMergeFaultPoints } from '../../volume/trees/merge-fault-points.ts';
import { checkConsistent } from '../support/consistency.ts';
import { eachPoint } from '../support/crash-matrix.ts';
import { fill } from '../support/disk.ts';
import { guestBlock } from '../support/guest.ts';
import { imageOf } from '../support/volume-host.ts';
import { collectGarbage, dieCollecting } from './collector.ts';
import { useSr } from './use-sr.ts';

const MiB = 2 ** 20;
const size = 32 * MiB;
const sr = useSr();

/** A running fast disk that reads 1, 2, 3, 0. The snapshot of its raw image is gone. */
async function makeGarbage(snapshots: number) {
  const { host, guests } = sr;
  await host.makeSr({ 'disk-type': 'fast' });
  const volume = await host.makeVolume(BigInt(size));
  for (const place of [0, 1, 3]) fill(volume, 1, place * MiB, MiB);
  const first = await sr.snapshot(volume);
  const guest = await guests.start(volume);
  await guest.write(2, MiB);
  await guest.trim(0, MiB);
  await guest.discard(3 * MiB, size - 3 * MiB);
  const kept: Volume[] = [];
  while (kept.length < snapshots) kept.push(await sr.snapshot(volume));
  await guest.write(3, 2 * MiB);
  await sr.destroy(first);
  return { volume, guest, kept };
}

it('a fast disk keeps its space through trims, zeros and growth, and its snapshot keeps its bytes', async () => {
  const { volume, guest, kept } = await makeGarbage(1);
  expect(await collectGarbage(sr.host)).toMatch(/: 1 images merged\n/);
  expect(await sr.guests.content(kept[0] as Volume)).toEqual([1, 2, 0, 0]);
  await guest.leave();
  await sr.host.call('Volume.resize', { sr: sr.host.uuid, key: volume.key, new_size: BigInt(2 * size) });
  await sr.destroy(...kept, await sr.snapshot(volume));
  await collectGarbage(sr.host);
  expect(sr.host.images()).toHaveLength(2);
  expect(statSync(imageOf(volume)).blocks * 512).toBeGreaterThanOrEqual(2 * size);
  await sr.guests.stop(volume, guest);
  await collectGarbage(sr.host);
  expect((await sr.guests.stat(volume)).uri).toEqual(volume.uri);
  expect(await sr.guests.content(volume)).toEqual([1, 2, 3, 0]);
  checkConsistent(sr.host);
});

// The image above the merged one gets another header. That is the disk's own image, its parent, or an older one.
const matrix = runningMergeFaultPoints.raw.flatMap((point) =>
  [1, 2, 3].map((snapshots) => ({ point, snapshots })),
);

eachPoint(matrix, ({ point }) => point)(
  'a collector dies at $point, below $snapshots snapshots',
  async ({ point, snapshots }) => {
    const { host, guests } = sr;
    const { volume, guest, kept } = await makeGarbage(snapshots);
    await dieCollecting(host, point);
    await guest.write(4, 3 * MiB);
    await collectGarbage(host);
    await collectGarbage(host);
    expect(host.images()).toHaveLength(snapshots + 1);
    const last = await sr.snapshot(volume);
    for (const [place, byte] of [1, 2, 3, 4].entries()) await guest.expect(byte, place * MiB, guestBlock);
    await guests.stop(volume, guest);
    for (const snapshot of kept) expect(await guests.content(snapshot)).toEqual([1, 2, 0, 0]);
    expect(await guests.content(last)).toEqual([1, 2, 3, 4]);
    checkConsistent(host);
  },
);
