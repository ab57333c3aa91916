import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect, it } from 'vitest';
import { isLoggingIn, waitForLogins } from './pending.ts';

it('finds a pending login until it ends', async () => {
  const iqn = 'iqn.2026-11.org.example:pending';
  const script = 'console.log(); setTimeout(() => {}, 60_000)';
  const args = ['-e', script, '--', '-m', 'node', '-T', iqn, '--login'];
  const child = spawn(process.execPath, args, { argv0: 'iscsiadm', stdio: ['ignore', 'pipe', 'inherit'] });
  const ended = once(child, 'exit');
  try {
    // The event `spawn` can come before the kernel shows the arguments.
    await once(child.stdout, 'data');
    expect(isLoggingIn([iqn.toUpperCase()])).toBe(true);
    expect(isLoggingIn([`${iqn}2`])).toBe(false);
    const settled = waitForLogins([iqn], 60_000);
    child.kill('SIGKILL');
    await settled;
    expect(isLoggingIn([iqn])).toBe(false);
  } finally {
    child.kill('SIGKILL');
    await ended;
  }
});
