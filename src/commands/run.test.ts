import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate as turn } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { run } from './run.ts';

/** The file $1 has a pid. This blocks until that process has ended, and then for longer than the timeout. */
const block =
  'until grep -qs "^State:.Z" "/proc/$(cat "$1" 2>/dev/null)/status"; do sleep 0.01; done; sleep 0.2';

it.each([0, 1])(
  'takes the exit code %i of a command that ended while its caller was blocked',
  async (exitCode) => {
    const folder = mkdtempSync(join(tmpdir(), 'run-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const file = join(folder, 'pid');
    // After this phase of the event loop, the timers come first.
    await turn();
    const script = `echo $$ >"$1"; echo answer; exit ${exitCode}`;
    const result = run('sh', ['-c', script, 'sh', file], { timeout: 100, expect: [0, 1] });
    execFileSync('sh', ['-c', block, 'sh', file]);
    expect(await result).toEqual({ stdout: 'answer', stderr: '', exitCode });
  },
);

it.each([
  ['ends by the signal', 'exec sleep 1000'],
  ['answers the signal with success', 'trap "exit 0" TERM; while :; do sleep 0.01; done'],
  ['ignores the signal', 'trap "" TERM; exec sleep 1000'],
])('reports the timeout of a command that %s', async (_, script) => {
  await expect(run('sh', ['-c', script], { timeout: 300 })).rejects.toMatchObject({
    message: 'sh did not end within 300 ms.',
    timedOut: true,
  });
});

it("names the cause that stands before dmsetup's last line", async () => {
  const script = 'printf "resume ioctl failed: Invalid argument\\nCommand failed.\\n" >&2; exit 1';
  await expect(run('sh', ['-c', script])).rejects.toThrow(
    'sh failed with exit code 1: resume ioctl failed: Invalid argument',
  );
});
