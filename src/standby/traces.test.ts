import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from 'vitest';

/** Whether a new process may take another call after this one. */
function isSoundAfter(call: string): string {
  const script = `
    const traces = new (require(process.argv[1]).Traces)();
    ${call};
    traces.remove().then((isSound) => process.exit(void console.log(String(isSound))));`;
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
