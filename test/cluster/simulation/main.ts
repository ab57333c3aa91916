/**
 * `node main.ts [--seed N] [--pools N] [--seconds N] [--without RULE] [--commands]` simulates pools with random faults (test/README.md). Each pool has a
 * seed of its own. For the first 5 pools that fail, it prints the fewest faults that cause the failure. `--seed N --pools 1` repeats a pool.
 * `--without` removes one of the rules in rules.ts, and stops at the first failure.
 * `--decisions` prints the decisions that the monitors record. `--commands` adds each change of a registration or reservation to the story of a failure.
 *
 * `node main.ts --cases [--hosts N,N] [--released] [WORDS]` runs the cases of cases.ts and rare-cases.ts whose names have those words, with and without high
 * availability. `--released` runs them with the monitor of an earlier release.
 *
 * The last line is `N pools, N failed`. The counts of the excuses go to stderr.
 */
import { parseArgs } from 'node:util';
import { Random } from '../../support/random.ts';
import { Clock, liveBy, processes } from './clock.ts';
import type { Shape, Pool as SimulatedPool } from './pool.ts';
import { removeRule } from './rules.ts';

const { values, positionals } = parseArgs({
  options: {
    seed: { type: 'string', default: '1' },
    pools: { type: 'string', default: 'Infinity' },
    seconds: { type: 'string', default: 'Infinity' },
    without: { type: 'string' },
    commands: { type: 'boolean', default: false },
    decisions: { type: 'boolean', default: false },
    cases: { type: 'boolean', default: false },
    hosts: { type: 'string', default: '2,3,4,5,16' },
    released: { type: 'boolean', default: false },
  },
  allowPositionals: true,
});
if (values.without !== undefined) removeRule(values.without);
const began = process.hrtime.bigint();
const clock = new Clock();
liveBy(clock);
const { posix } = await import('../../../src/posix/index.ts');
const { cases, runCase } = await import('./cases.ts');
const { rareCases } = await import('./rare-cases.ts');
const { chooseEvents, plan } = await import('./events.ts');
const { chooseShape, Pool } = await import('./pool.ts');
type Events = ReturnType<typeof chooseEvents>;
// The stack traces of expected errors would take much of the time.
Error.stackTraceLimit = 0;

/** Milliseconds for the first attach, and for the recovery after the last fault. */
const beginning = 60_000;
const aftermath = 900_000;

let pool: SimulatedPool;
posix().syslog = (_priority, text) => pool.tell(`  ${processes.getStore()?.name}: ${text}`);

function makePool(seed: number, shape?: Shape): void {
  clock.clear();
  const random = new Random(seed);
  pool = new Pool(clock, random, shape ?? chooseShape(random));
  if (values.decisions)
    pool.onDecision = (host, text) =>
      void process.stdout.write(`${(clock.now / 1000).toFixed(1)} host${host}: ${text}\n`);
  if (values.commands) for (const { lun } of pool.luns) lun.onChange = (text) => pool.tell(`    ${text}`);
}

async function boot(): Promise<void> {
  void pool.excuses.follow();
  for (const host of pool.hosts) host.start();
  await pool.settle(beginning);
  // dlm fences no host for 30 s after a join.
  await clock.run(Math.max(30_000 - clock.now, 0));
}

async function live(seed: number, events?: Events): Promise<Events> {
  makePool(seed);
  const chosen = chooseEvents(pool);
  await boot();
  for (const event of events ?? chosen) plan(pool, event);
  await clock.run(Math.max(0, ...(events ?? chosen).map(({ at, lasts }) => at + lasts + 1)) * 1000);
  await pool.settle(aftermath);
  return chosen;
}

/** Repeats a pool with the fewest faults that cause its failure. */
async function shorten(seed: number, all: Events): Promise<void> {
  const kindOfFault = (): string | undefined => pool.faults[0]?.replace(/(host|node |lun)\d+/g, '');
  const kind = kindOfFault();
  let events = all;
  for (const event of all) {
    const fewer = events.filter((each) => each !== event);
    await live(seed, fewer);
    if (kindOfFault() === kind) events = fewer;
  }
  await live(seed, events);
}

const elapsed = (): number => Number(process.hrtime.bigint() - began) / 1e9;
const excuses = new Map<string, number>();
let [pools, failed, hostTime] = [0, 0, 0];

/** Counts the last pool. Answers whether the run goes on. */
async function report(name: string, repeat: () => Promise<void>): Promise<boolean> {
  pools += 1;
  hostTime += pool.hosts.length * clock.now;
  for (const [excuse, count] of pool.excuses.used) excuses.set(excuse, (excuses.get(excuse) ?? 0) + count);
  if (pool.faults.length === 0) return true;
  failed += 1;
  process.stdout.write(`${name}: ${pool.faults[0]}\n`);
  if (values.without !== undefined) return false;
  if (failed > 5 || values.released) return true;
  await repeat();
  process.stdout.write(`${pool.story.map((line) => `${line}\n`).join('')}\n`);
  return true;
}

async function runRandomPools(): Promise<void> {
  while (pools < Number(values.pools) && elapsed() < Number(values.seconds)) {
    const seed = Number(values.seed) + pools;
    const events = await live(seed);
    if (!(await report(`seed ${seed}`, () => shorten(seed, events)))) return;
  }
}

async function runCases(): Promise<void> {
  for (const [name, each] of Object.entries({ ...cases, ...rareCases }).filter(([name]) =>
    name.includes(positionals.join(' ')),
  )) {
    for (const hosts of values.hosts.split(',').map(Number)) {
      // The released monitor has no high availability.
      for (const haTimeout of values.released ? [undefined] : [undefined, 60_000]) {
        const shape = {
          hosts,
          luns: 1,
          haTimeout,
          isUpgrading: values.released,
          isPolite: true,
          ...each.shape,
        };
        if (each.applies?.(shape) === false) continue;
        makePool(Number(values.seed), shape);
        await boot();
        await runCase(pool, each);
        if (!(await report(`${name} (${hosts} hosts${pool.hasHa ? ', HA' : ''})`, async () => {}))) return;
      }
    }
  }
}

await (values.cases ? runCases() : runRandomPools());
for (const [excuse, count] of [...excuses].sort((a, b) => b[1] - a[1]))
  process.stderr.write(`${String(count).padStart(7)}  ${excuse}\n`);
process.stderr.write(`${(hostTime / 3_600_000).toFixed(1)} hours of hosts in ${elapsed().toFixed(0)} s\n`);
process.stdout.write(`${pools} pools, ${failed} failed\n`);
process.exit(failed === 0 ? 0 : 1);
