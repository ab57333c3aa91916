import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { long } from '../support/long.ts';
import { runProcess } from '../support/xapi.ts';
import { cases } from './simulation/cases.ts';
import { rareCases } from './simulation/rare-cases.ts';
import { rules } from './simulation/rules.ts';

async function simulate(...words: readonly string[]): Promise<string> {
  const program = join(import.meta.dirname, 'simulation/main.ts');
  return (await runProcess(process.execPath, [program, ...words], '')).stdout;
}

it('30 simulated pools survive random faults', async () => {
  expect(await simulate('--pools', '30')).toBe('30 pools, 0 failed\n');
});

it('simulated pools of 2 and 4 hosts survive the events of ordinary days', async () => {
  expect(await simulate('--cases', '--hosts', '2,4')).toBe('118 pools, 0 failed\n');
});

// A pool of 16 hosts takes seconds, so each case has the time of a test for itself.
it.for(Object.keys({ ...cases, ...rareCases }))(
  'so do pools of 3, 5 and 16 hosts: %s',
  long,
  async (name) => {
    // Some cases apply only with high availability, or only without it.
    expect(await simulate('--cases', '--hosts', '3,5,16', name)).toMatch(/^[36] pools, 0 failed\n$/);
  },
);

it('the simulation fails with the monitor of a version that has no heartbeats', async () => {
  expect(await simulate('--cases', '--hosts', '3', '--released', 'cluster switch')).toContain(
    'hosts were reset',
  );
});

it('each rule that the simulation can remove has one place in the source', () => {
  for (const [rule, [file, text]] of Object.entries(rules)) {
    const source = readFileSync(join(import.meta.dirname, '../../cluster', file), 'utf8');
    expect(source.split(text).length - 1, rule).toBe(1);
  }
});

it.each([
  [
    'a host dies',
    /host\d fences host\d on the LUN lun1, because it is silent on the network, and for \d+ s on the LUN/,
  ],
  [
    'two racks',
    /host\d fences host\d on the LUN lun1, because it still writes heartbeats, but the network has separated it/,
  ],
])('the recorded decisions say who fences whom and why: %s', async (name, sentence) => {
  const record = await simulate('--cases', '--hosts', '4', '--decisions', name);
  expect(record).toMatch(sentence);
  expect(record).toMatch(/^ +host\d: active, heartbeat \d+ s ago/m);
});
