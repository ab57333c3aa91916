import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';

it('a later process reads since when a LUN is unsafe, until the LUN is released', () => {
  const run = mkdtempSync(join(tmpdir(), 'guarded-'));
  onTestFinished(() => rmSync(run, { recursive: true }));
  const evaluate = (expression: string): string => {
    const script = `const { guardedLuns: luns } = require(process.argv[1]); ${expression}`;
    const words = ['-p', script, join(import.meta.dirname, 'guarded-luns.ts')];
    return execFileSync(process.execPath, words, { env: { GFS2_SR_RUN_DIR: run }, encoding: 'utf8' }).trim();
  };
  evaluate('luns.noteUnsafe("36001", performance.now())');
  // The clock of each process begins at 0.
  expect(Number(evaluate('luns.readUnsafe("36001")'))).toBeLessThan(0);
  expect(evaluate('luns.forget("36001"); luns.readUnsafe("36001")')).toBe('undefined');
});
