import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { makeScratch, removeScratch } from './scratch.ts';

it('removes the processes and mounts of an interrupted run, and no others', async () => {
  const folder = makeScratch();
  mkdirSync(join(folder, 'mounted'));
  execFileSync('mount', ['-t', 'tmpfs', 'none', join(folder, 'mounted')]);
  const own = spawn('sleep', ['600'], { detached: true, env: { ...process.env, TMPDIR: folder } });
  const other = spawn('sleep', ['600']);
  const ends = [once(own, 'exit'), once(other, 'exit')];
  await removeScratch(folder);
  other.kill('SIGTERM');
  expect((await Promise.all(ends)).map(([, signal]) => signal)).toEqual(['SIGKILL', 'SIGTERM']);
  expect(existsSync(folder)).toBe(false);
});
