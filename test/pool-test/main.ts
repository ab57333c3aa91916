/** `make pool-test`: see README.md. The exit code is 0 if no step failed, 1 if one did, and 2 if the test did not begin. */
import { createInterface } from 'node:readline/promises';
import { messageOf } from '../../src/text/error-message.ts';
import { cleanUp, noteState, requireIdle } from './clean-up.ts';
import { type Options, Refusal, readOptions } from './options.ts';
import { chooseSteps, describeHarm } from './plan.ts';
import { Pool } from './pool.ts';
import { Stage } from './stage.ts';
import type { Step } from './step.ts';
import { setUp } from './steps/install.ts';

interface Result {
  readonly step: Step;
  readonly outcome: 'held' | 'FAILED' | 'not run';
  readonly seconds?: number;
  readonly remark: string;
}

const removal: Step = { name: 'remove', title: 'after the removal, the pool is as it was', run: cleanUp };

const print = (line: string): void => void process.stdout.write(`${line}\n`);

async function confirm(options: Options, pool: Pool): Promise<void> {
  const names = pool.hosts.map(({ name }) => name);
  for (const line of describeHarm(options, names)) print(line);
  if (options.yes) return;
  if (!process.stdin.isTTY) throw new Refusal('Nothing was done. To begin, add YES=yes.');
  using terminal = createInterface(process.stdin, process.stdout);
  if ((await terminal.question('Type yes to begin: ')).trim().toLowerCase() !== 'yes')
    throw new Refusal('Nothing was done.');
}

async function attempt(step: Step, work: () => Promise<unknown>): Promise<Result> {
  print(`${new Date().toTimeString().slice(0, 8)} ${step.name}: ${step.title}`);
  const start = performance.now();
  const seconds = (): number => Math.round((performance.now() - start) / 1000);
  try {
    const remark = await work();
    return { step, outcome: 'held', seconds: seconds(), remark: typeof remark === 'string' ? remark : '' };
  } catch (error) {
    print(`FAILED: ${messageOf(error)}`);
    return {
      step,
      outcome: 'FAILED',
      seconds: seconds(),
      remark: messageOf(error).replace(/\s+/g, ' ').slice(0, 200),
    };
  }
}

/** Says why no step can follow a failed one. That step may have left a host or its toolstack in the middle of a start. */
async function obstacleAfter(failed: Step, awaitPool: () => Promise<void>): Promise<string | undefined> {
  if (setUp.includes(failed)) return `needs ${failed.name}`;
  try {
    await awaitPool();
    return undefined;
  } catch (error) {
    print(messageOf(error));
    return `the pool has not recovered from ${failed.name}`;
  }
}

async function runSteps(options: Options, interrupt: AbortController): Promise<readonly Result[]> {
  const steps = chooseSteps(options.steps);
  await using pool = await Pool.connect(options, interrupt.signal);
  await requireIdle(pool);
  await confirm(options, pool);
  const interrupted = new Promise<never>((_, reject) => {
    process.once('SIGINT', () => {
      interrupt.abort(new Error('interrupted'));
      reject(interrupt.signal.reason);
    });
  });
  await noteState(pool);
  const stage = new Stage(pool, options);
  const results: Result[] = [];
  // Only a run with KEEP leaves a gfs2 SR, and that run has made the set-up.
  const isSetUp = steps.length === 0 || (await pool.uuids('sr', { type: 'gfs2' })).length > 0;
  let obstacle: string | undefined;
  for (const step of isSetUp ? steps : [...setUp, ...steps]) {
    const lack = interrupt.signal.aborted
      ? 'interrupted'
      : (obstacle ?? step.lacks?.(options, pool.hosts.length));
    const result: Result =
      lack === undefined
        ? await attempt(step, () => Promise.race([step.run(stage), interrupted]))
        : { step, outcome: 'not run', remark: lack };
    results.push(result);
    if (result.outcome === 'FAILED' && !interrupt.signal.aborted)
      obstacle = await obstacleAfter(step, () => Promise.race([pool.whole(), interrupted]));
  }
  return results;
}

function printTable(results: readonly Result[]): void {
  print('\n| step | result | seconds | remark |\n| --- | --- | --- | --- |');
  for (const { step, outcome, seconds = '', remark } of results)
    print(`| ${step.name}: ${step.title} | ${outcome} | ${seconds} | ${remark.replaceAll('|', '/')} |`);
  const count = (outcome: Result['outcome']): number =>
    results.filter((each) => each.outcome === outcome).length;
  print(`\n${count('held')} passed, ${count('FAILED')} failed, ${count('not run')} skipped`);
}

async function main(): Promise<number> {
  const options = readOptions(process.env);
  const results = [...(await runSteps(options, new AbortController()))];
  results.push(
    options.keep
      ? { step: removal, outcome: 'not run', remark: 'KEEP=yes; STEPS=none makes up for it' }
      : await attempt(removal, async () => {
          // An interrupt has ended the first connections.
          await using pool = await Pool.connect(options);
          await removal.run(new Stage(pool, options));
        }),
  );
  printTable(results);
  return results.some(({ outcome }) => outcome === 'FAILED') ? 1 : 0;
}

// Exit at once, because an interrupted step may still wait.
process.exit(
  await main().catch((error: unknown) => {
    process.stderr.write(`make pool-test: ${messageOf(error)}\n`);
    return 2;
  }),
);
