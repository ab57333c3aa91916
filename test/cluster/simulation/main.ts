/**
 * `node main.ts [--seed N] [--pools N] [--seconds N] [--without RULE] [--commands]` simulates pools with random faults (test/README.md). Each pool has a
 * seed of its own. For the first 5 pools that fail, it prints the fewest faults that cause the failure. `--seed N --pools 1` repeats a pool.
 * `--without` removes one of the rules in rules.ts, and stops at the first failure.
 * `--commands` adds each change of a registration or reservation to the story of a failure.
 *
 * The last line is `N pools, N failed`.
 */
import { parseArgs } from 'node:util';
import { Random } from '../../support/random.ts';
import { Clock, liveBy } from './clock.ts';
import { removeRule } from './rules.ts';

const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: '1' },
    pools: { type: 'string', default: 'Infinity' },
    seconds: { type: 'string', default: 'Infinity' },
    without: { type: 'string' },
    commands: { type: 'boolean', default: false },
  },
});
if (values.without !== undefined) removeRule(values.without);
const began = process.hrtime.bigint();
const clock = new Clock();
liveBy(clock);
const { posix } = await import('../../../src/posix/index.ts');
const { chooseEvents, plan } = await import('./events.ts');
const { Pool } = await import('./pool.ts');
type Events = ReturnType<typeof chooseEvents>;
// The stack traces of expected errors would take much of the time.
Error.stackTraceLimit = 0;

/** Milliseconds for the first attach, and for the recovery after the last fault. */
const beginning = 20_000;
const aftermath = 900_000;

let pool: InstanceType<typeof Pool>;
posix().syslog = (_priority, text) => pool.tell(`  ${text}`);

async function live(seed: number, events?: Events): Promise<InstanceType<typeof Pool>> {
  clock.clear();
  pool = new Pool(clock, new Random(seed));
  if (values.commands) for (const { lun } of pool.luns) lun.onChange = (text) => pool.tell(`    ${text}`);
  const chosen = chooseEvents(pool);
  const happening = events ?? chosen;
  for (const host of pool.hosts) host.start();
  await clock.run(beginning);
  for (const event of happening) plan(pool, event);
  const last = Math.max(0, ...happening.map(({ at, lasts }) => at + lasts));
  await clock.run(last * 1000);
  for (
    let waited = 0;
    waited < aftermath && pool.faults.length === 0 && pool.hosts.some(({ lack }) => lack !== undefined);
    waited += 5_000
  )
    await clock.run(5_000);
  for (const { id, lack } of pool.hosts) if (lack !== undefined) pool.fault(`in the end host${id} ${lack}`);
  return pool;
}

/** Finds the fewest faults that cause the failure of a pool. */
async function shorten(seed: number): Promise<Events> {
  let events = chooseEvents(new Pool(clock, new Random(seed)));
  for (const event of events) {
    const fewer = events.filter((each) => each !== event);
    if ((await live(seed, fewer)).faults.length > 0) events = fewer;
  }
  return events;
}

const elapsed = (): number => Number(process.hrtime.bigint() - began) / 1e9;
let [pools, failed, hostTime] = [0, 0, 0];
while (pools < Number(values.pools) && elapsed() < Number(values.seconds)) {
  const seed = Number(values.seed) + pools;
  const { faults, hosts } = await live(seed);
  pools += 1;
  hostTime += hosts.length * clock.now;
  if (faults.length === 0) continue;
  failed += 1;
  process.stdout.write(`seed ${seed}: ${faults[0]}\n`);
  if (values.without !== undefined) break;
  if (failed > 5) continue;
  const { story } = await live(seed, await shorten(seed));
  process.stdout.write(`${story.map((line) => `${line}\n`).join('')}\n`);
}
process.stderr.write(`${(hostTime / 3_600_000).toFixed(1)} hours of hosts in ${elapsed().toFixed(0)} s\n`);
process.stdout.write(`${pools} pools, ${failed} failed\n`);
process.exit(failed === 0 ? 0 : 1);
