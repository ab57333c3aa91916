/**
 * `node remove-rules.ts [--pools N] [RULE...]` removes each rule of rules.ts once, and simulates pools until one fails.
 * Run the same pools with all rules first, because any failure counts.
 */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { rules } from './rules.ts';

const { values, positionals } = parseArgs({
  options: { pools: { type: 'string', default: '20000' } },
  allowPositionals: true,
});
const chosen = positionals.length > 0 ? positionals : Object.keys(rules);
let missed = 0;
for (const rule of chosen) {
  const words = [join(import.meta.dirname, 'main.ts'), '--pools', values.pools, '--without', rule];
  const { stdout, stderr } = spawnSync(process.execPath, words, { encoding: 'utf8' });
  if (!/^\d+ pools, \d+ failed$/m.test(stdout)) throw new Error(`The simulation has crashed: ${stderr}`);
  const failure = /^seed .*/.exec(stdout)?.[0];
  if (failure === undefined) missed += 1;
  process.stdout.write(`${rule}: ${failure ?? `NOT NOTICED in ${values.pools} pools`}\n`);
}
process.stdout.write(`${chosen.length - missed} passed, ${missed} failed\n`);
process.exitCode = missed === 0 ? 0 : 1;
