/**
 * `node remove-rules.ts [--pools N]` removes each rule of rules.ts once, and simulates pools until one fails.
 * Run the same pools with all rules first, because any failure counts.
 */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { rules } from './rules.ts';

const { values } = parseArgs({ options: { pools: { type: 'string', default: '3000' } } });
let missed = 0;
for (const rule of Object.keys(rules)) {
  const words = [join(import.meta.dirname, 'main.ts'), '--pools', values.pools, '--without', rule];
  const { stdout, stderr } = spawnSync(process.execPath, words, { encoding: 'utf8' });
  if (!/^\d+ pools, \d+ failed$/m.test(stdout)) throw new Error(`The simulation has crashed: ${stderr}`);
  const failure = /^seed .*/.exec(stdout)?.[0];
  if (failure === undefined) missed += 1;
  process.stdout.write(`${rule}: ${failure ?? `NOT NOTICED in ${values.pools} pools`}\n`);
}
process.stdout.write(`${Object.keys(rules).length - missed} passed, ${missed} failed\n`);
process.exitCode = missed === 0 ? 0 : 1;
