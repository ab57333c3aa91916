/** The view of xcp-rrdd, which has mapped the file. */
import {
  chmodSync,
  chownSync,
  closeSync,
  fstatSync,
  linkSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  readSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it, vi } from 'vitest';

const folder = mkdtempSync(join(tmpdir(), 'metrics-'));
// As on XCP-ng, where the group is rrdmetrics.
chownSync(folder, 0, 999);
chmodSync(folder, 0o775);
vi.stubEnv('GFS2_SR_METRICS_DIR', folder);
const { keepMetricsOf, writeMetrics } = await import('./files.ts');
afterAll(() => {
  vi.unstubAllEnvs();
  rmSync(folder, { recursive: true });
});

const sr = crypto.randomUUID();

it('finds new metrics in the same file, and that it is gone where they do not fit', () => {
  writeMetrics(sr, Buffer.from('first'));
  const [name = ''] = readdirSync(folder);
  const mapped = openSync(join(folder, name), 'r');
  try {
    const { size } = fstatSync(mapped);
    writeMetrics(sr, Buffer.from('later'));
    const seen = Buffer.alloc(5);
    readSync(mapped, seen, 0, 5, 0);
    expect(seen.toString()).toBe('later');

    writeMetrics(sr, Buffer.alloc(size + 1, 'many'));
    expect(fstatSync(mapped)).toMatchObject({ size, nlink: 0 });
    expect(readFileSync(join(folder, name), 'latin1')).toMatch(/^(many)+/);
  } finally {
    closeSync(mapped);
  }
});

it('writes through no link that another user has made there', () => {
  const victim = join(folder, 'victim');
  writeFileSync(victim, 'a file of root'.padEnd(100_000));
  const before = readFileSync(victim);
  const name = `gfs2-sr-${sr}`;
  rmSync(join(folder, name));
  symlinkSync(victim, join(folder, name));
  writeMetrics(sr, Buffer.from('metrics'));
  expect(readFileSync(join(folder, name), 'latin1')).toMatch(/^metrics/);
  chownSync(join(folder, name), 1000, 1000);
  const { ino } = statSync(join(folder, name));
  writeMetrics(sr, Buffer.from('metrics'));
  expect(statSync(join(folder, name))).not.toMatchObject({ ino, uid: 1000 });
  rmSync(join(folder, name));
  linkSync(victim, join(folder, name));
  writeMetrics(sr, Buffer.from('metrics'));
  expect(readFileSync(join(folder, name), 'latin1')).toMatch(/^metrics/);

  // The other user owns the folder.
  rmSync(join(folder, name));
  symlinkSync(victim, join(folder, name));
  chownSync(folder, 1000, 1000);
  try {
    expect(() => writeMetrics(sr, Buffer.from('metrics'))).toThrow(/belongs to the user 1000/);
  } finally {
    chownSync(folder, 0, 999);
  }
  expect(readFileSync(victim).equals(before)).toBe(true);
  for (const each of [victim, join(folder, name)]) rmSync(each, { force: true });
});

it('has none for an SR that is not attached any more, and leaves those of others alone', () => {
  const other = crypto.randomUUID();
  for (const uuid of [sr, other]) writeMetrics(uuid, Buffer.from('metrics'));
  keepMetricsOf([other]);
  expect(readdirSync(folder)).toEqual([`gfs2-sr-${other}`]);
});
