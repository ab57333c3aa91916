/**
 * Runs the tests and closes with the line `N passed, N failed`: `node test/run.ts [--rest] [FILE...]`.
 *
 * With `--rest` it runs what `make test` leaves out: tests with the tag `long`, and scenarios in a lab of virtual machines,
 * each of which counts as a test. FILE is the beginning of a path, or a part of it; with some, the lab stays away.
 */
import { existsSync, mkdirSync, readFileSync, rmSync } from 'node:fs';
import { join, relative } from 'node:path';
import { parseArgs } from 'node:util';
import { makeScratch, removeScratch } from './support/scratch.ts';
import { supervise } from './support/supervise.ts';

interface Counts {
  readonly passed: number;
  readonly failed: number;
  /** For each test that failed its name, what was wrong, and the command that runs it alone. */
  readonly failures: readonly string[];
}

interface VitestReport {
  readonly numPassedTests: number;
  readonly numFailedTests: number;
  readonly testResults: readonly {
    readonly name: string;
    readonly status: string;
    readonly assertionResults: readonly {
      readonly status: string;
      readonly fullName: string;
      readonly failureMessages?: readonly string[];
      readonly location?: { readonly line: number };
    }[];
  }[];
}

/** The scenarios that no change may break, and that fit into CI's time where machines are emulated. */
const scenarios = ['probe', 'share'];

/** How many lines of an error are repeated at the end; the whole of it stands above. */
const messageLines = 20;

/** Milliseconds without output after which a part counts as hanging. */
const silence = 900_000;

const root = join(import.meta.dirname, '..');
const build = join(root, 'build');
mkdirSync(build, { recursive: true });

const { values, positionals: files } = parseArgs({
  options: { rest: { type: 'boolean', default: false } },
  allowPositionals: true,
});
const target = values.rest ? 'test-all' : 'test';
const hasLab = values.rest && files.length === 0;
if (files.length === 0) {
  const minutes = values.rest ? '10 to 25' : 'about 8';
  process.stdout.write(`On two processors this takes ${minutes} minutes.\n`);
}
const interrupt = new AbortController();
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => interrupt.abort());
const supervision = { cwd: root, silence, signal: interrupt.signal };
const parts: Counts[] = [];
for (const run of hasLab ? [runVitest, runLab] : [runVitest]) {
  parts.push(await run());
  if (interrupt.signal.aborted) process.exit(130);
}
const [passed, failed] = [sum(({ passed }) => passed), sum(({ failed }) => failed)];
for (const failure of parts.flatMap(({ failures }) => failures)) process.stdout.write(`failed  ${failure}\n`);
process.stdout.write(`${passed} passed, ${failed} failed\n`);
process.exitCode = failed === 0 ? 0 : 1;

function sum(of: (counts: Counts) => number): number {
  return parts.reduce((total, counts) => total + of(counts), 0);
}

async function runVitest(): Promise<Counts> {
  const report = join(build, `${target}-report.json`);
  rmSync(report, { force: true });
  const scratch = makeScratch();
  const hasPassed = await supervise(
    [
      join(root, 'node_modules/vitest/vitest.mjs'),
      ...['run', `--tagsFilter=${values.rest ? '' : '!'}long`, '--includeTaskLocation'],
      ...['--reporter=default', '--reporter=json', `--outputFile.json=${report}`, ...files],
    ],
    { ...supervision, environment: { GFS2_SR_TEST_SCRATCH: scratch } },
  );
  await removeScratch(scratch);
  if (!existsSync(report)) return { passed: 0, failed: 1, failures: ['vitest'] };
  const { numPassedTests, numFailedTests, testResults } = JSON.parse(
    readFileSync(report, 'utf8'),
  ) as VitestReport;
  const failures = testResults.flatMap(({ name, status, assertionResults }) => {
    const file = relative(root, name);
    const failed = assertionResults.filter((test) => test.status === 'failed');
    if (failed.length === 0) return status === 'failed' ? [describeFailure('cannot be loaded', file)] : [];
    return failed.map(({ fullName, failureMessages, location }) =>
      describeFailure(
        fullName,
        location === undefined ? file : `${file}:${location.line}`,
        failureMessages?.map(withoutStack),
      ),
    );
  });
  // A file that cannot even be loaded has no tests to fail.
  const failed = hasPassed ? numFailedTests : Math.max(numFailedTests, 1);
  return { passed: numPassedTests, failed, failures };
}

function describeFailure(name: string, place: string, messages: readonly string[] = []): string {
  return [name, ...messages, `make ${target} FILES=${place}`].join('\n        ');
}

function withoutStack(message: string): string {
  const [first = '', ...more] = message.split('\n');
  const stack = more.findIndex((line) => /^\s+at /.test(line));
  return [first, ...more.slice(0, stack === -1 ? undefined : stack)]
    .slice(0, messageLines)
    .join('\n        ');
}

/** A lab that fails is a failure of each scenario that it should have run. */
async function runLab(): Promise<Counts> {
  process.stdout.write(
    'Now two scenarios with virtual machines: 4 to 12 minutes, and 2 more to build their image once.\n',
  );
  const report = join(build, 'scenario-report.json');
  rmSync(report, { force: true });
  await supervise([join(root, 'vagrant/scenarios/main.ts'), '--report', report, ...scenarios], supervision);
  const outcomes = existsSync(report)
    ? (JSON.parse(readFileSync(report, 'utf8')) as readonly { failure?: string }[])
    : [];
  const succeeded = outcomes.filter(({ failure }) => failure === undefined).length;
  // The lab has named those that failed.
  return { passed: succeeded, failed: scenarios.length - succeeded, failures: [] };
}
