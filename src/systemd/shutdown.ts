import { run } from '../commands/run.ts';

/** Whether systemd is shutting this host down. Rejects if systemd does not answer. */
export async function isShuttingDown(): Promise<boolean> {
  const { stdout } = await run('systemctl', ['is-system-running'], {
    timeout: 10_000,
    expect: [0, 1, 2, 3, 4],
  });
  return stdout.trim() === 'stopping';
}
