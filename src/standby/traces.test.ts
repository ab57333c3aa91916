import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from 'vitest';

/** Whether a new process may take another call after this one. */
function isSoundAfter(call: string): string {
  // As in stand-by.ts, the standard streams are replaced. A thread would open them.
  const script = `
    for (const name of ['stdout', 'stderr']) Object.defineProperty(process, name, { value: new (require('node:stream').PassThrough)() });
    const traces = new (require(process.argv[1]).Traces)();
    ${call};
    traces.remove().then((isSound) => require('node:fs').writeSync(1, String(isSound))).then(() => process.exit());`;
  const words = ['-e', script, join(import.meta.dirname, 'traces.ts')];
  return execFileSync(process.execPath, words, { encoding: 'utf8' }).trim();
}

it('a process stays although an overloaded host stalls it while its last work ends', () => {
  const stall = 'Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 200)';
  expect(isSoundAfter(`setTimeout(() => ${stall}, 1)`)).toBe('true');
});

it('a process with work that never ends takes no other call', () => {
  expect(isSoundAfter('setInterval(() => {}, 1_000)')).toBe('false');
});

it.each([
  ['stays although the thread of its call takes long to end', 'sleep 1', 'true'],
  ['takes no other call while a thread hangs', 'while [ -e "$BEGUN" ]; do sleep 0.1; done', 'false'],
])('a process %s', (_what, work, isSound) => {
  const thread = `require('node:child_process').execSync(${JSON.stringify(`touch "$BEGUN"; ${work}`)})`;
  const call = `
    const { existsSync, rmSync } = require('node:fs');
    const begun = (process.env.BEGUN = require('node:os').tmpdir() + '/traces-' + process.pid);
    const thread = new (require('node:worker_threads').Worker)(${JSON.stringify(thread)}, { eval: true });
    while (!existsSync(begun)) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10);
    process.nextTick(() => process.once('exit', () => rmSync(begun)));
    void thread.terminate()`;
  expect(isSoundAfter(call)).toBe(isSound);
});
