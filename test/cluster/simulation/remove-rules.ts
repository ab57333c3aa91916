/**
 * `node remove-rules.ts [--pools N] [RULE...]` removes each rule of rules.ts once. It runs the named cases, and then simulates pools until one fails.
 * A pool does not count if it also fails with the rule.
 */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { rules } from './rules.ts';

const { values, positionals } = parseArgs({
  options: { pools: { type: 'string', default: '20000' } },
  allowPositionals: true,
});
const pools = Number(values.pools);

/** Simulates pools from a seed on, and returns the line of the first failure. */
function simulate(seed: number, count: number, ...options: readonly string[]): string | undefined {
  return run('--seed', `${seed}`, '--pools', `${count}`, ...options);
}

function run(...options: readonly string[]): string | undefined {
  const words = [join(import.meta.dirname, 'main.ts'), ...options];
  const { stdout, stderr } = spawnSync(process.execPath, words, { encoding: 'utf8' });
  if (!/^\d+ pools, \d+ failed$/m.test(stdout)) throw new Error(`The simulation has crashed: ${stderr}`);
  return / 0 failed$/m.test(stdout) ? undefined : stdout.split('\n')[0];
}

/** Small pools come first, because they are quick and show most faults. */
function findCase(rule: string): string | undefined {
  for (const hosts of ['3', '2', '4', '5']) {
    const failure = run('--cases', '--hosts', hosts, '--without', rule);
    if (failure !== undefined) return failure;
  }
  return undefined;
}

function findFailure(rule: string, first = 1): string | undefined {
  const failure = simulate(first, pools - first + 1, '--without', rule);
  if (failure === undefined) return undefined;
  const seed = Number(/\d+/.exec(failure)?.[0]);
  return simulate(seed, 1) === undefined ? failure : findFailure(rule, seed + 1);
}

const chosen = positionals.length > 0 ? positionals : Object.keys(rules);
let missed = 0;
for (const rule of chosen) {
  const failure = findCase(rule) ?? findFailure(rule);
  if (failure === undefined) missed += 1;
  process.stdout.write(`${rule}: ${failure ?? `NOT NOTICED in ${pools} pools`}\n`);
}
process.stdout.write(`${chosen.length - missed} passed, ${missed} failed\n`);
process.exitCode = missed === 0 ? 0 : 1;
