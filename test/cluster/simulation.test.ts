import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { runProcess } from '../support/xapi.ts';
import { rules } from './simulation/rules.ts';

async function simulate(...words: readonly string[]): Promise<string> {
  const program = join(import.meta.dirname, 'simulation/main.ts');
  return (await runProcess(process.execPath, [program, '--seed', '1', '--pools', '60', ...words], '')).stdout;
}

it('60 simulated pools survive random faults', async () => {
  expect(await simulate()).toBe('60 pools, 0 failed\n');
});

it('the simulation fails if fenced hosts keep their registrations', async () => {
  expect(await simulate('--without', 'remove the registrations of a lost host')).toContain(
    'after its journal was replayed',
  );
});

it('each rule that the simulation can remove has one place in the source', () => {
  for (const [rule, [file, text]] of Object.entries(rules)) {
    const source = readFileSync(join(import.meta.dirname, '../../cluster', file), 'utf8');
    expect(source.split(text).length - 1, rule).toBe(1);
  }
});
