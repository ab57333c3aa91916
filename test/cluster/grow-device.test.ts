/** Who resumes the device of a LUN when it grows. Scenario hba has the real device-mapper and monitor. */
import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, it } from 'vitest';

async function grow(refusals: number | 'none'): Promise<unknown> {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'grow-'));
  const program = [process.execPath, join(import.meta.dirname, 'grow-with-fakes.ts')];
  const withEmptySys = ['--mount', 'sh', '-c', 'mount -t tmpfs fake /sys && exec "$@"', 'sh'];
  const { stdout } = await execa('unshare', [...withEmptySys, ...program, folder.path, String(refusals)]);
  return JSON.parse(stdout);
}

it.each([0, 2])('a device grows when the fake monitor resumes it, after %i refusals', async (refusals) => {
  expect(await grow(refusals)).toEqual({ sectors: '2000', suspended: '0', resumedByCaller: false });
});

it('a device is not suspended while no monitor runs', async () => {
  expect(await grow('none')).toMatchObject({ error: 'MonitorNotRunning', suspended: '0' });
});
