import { run } from '../commands/run.ts';

/** Whether systemd is shutting this host down. Rejects if systemd does not answer. */
export async function isShuttingDown(): Promise<boolean> {
  return (await askState()) === 'stopping';
}

/** Whether systemd is still starting this host. Rejects if systemd does not answer. */
export async function isBooting(): Promise<boolean> {
  return ['initializing', 'starting'].includes(await askState());
}

async function askState(): Promise<string> {
  const { stdout } = await run('systemctl', ['is-system-running'], {
    timeout: 10_000,
    expect: [0, 1, 2, 3, 4],
  });
  return stdout.trim();
}
