/** Processes compete for the free loop devices, as calls for different disks do. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, it, onTestFinished } from 'vitest';
import { long } from '../support/long.ts';

it('binds and releases images of one name in three processes, 1,000 times each', long, async () => {
  const folder = mkdtempSync(join(tmpdir(), 'loops-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const runs = ['a', 'b', 'c'].map((sr) => {
    const image = join(folder, sr, 'image');
    mkdirSync(join(folder, sr));
    writeFileSync(image, Buffer.alloc(1 << 20));
    return execa(process.execPath, [join(import.meta.dirname, 'loop-rounds.ts'), image, '1000'], {
      reject: false,
    });
  });
  const results = await Promise.all(runs);
  expect(results.map(({ exitCode, stderr }) => [exitCode, stderr])).toEqual(Array(3).fill([0, '']));
});
