/** Runs a part of the tests so that it cannot hang without a word. */
import { type StdioOptions, spawn } from 'node:child_process';
import { addAbortListener, once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { listFolder, readText } from '../../src/proc.ts';

/** Milliseconds for the last output after the program has ended. */
const drainTimeout = 2_000;

interface Options {
  readonly cwd: string;
  /** Milliseconds without output after which the program counts as hanging. */
  readonly silence: number;
  /** Asks the program to stop. */
  readonly signal: AbortSignal;
  readonly environment?: Readonly<Record<string, string>>;
}

/**
 * Runs a Node program, and answers whether it has succeeded.
 *
 * Without a terminal, the output passes through this process. So a daemon that a test leaves behind cannot keep the caller's pipe open.
 * A program that is silent for too long is then killed, after a list of its processes.
 */
export async function supervise(
  args: readonly string[],
  { cwd, silence, signal, environment }: Options,
): Promise<boolean> {
  const stdio: StdioOptions = process.stdout.isTTY ? 'inherit' : ['ignore', 'pipe', 'pipe'];
  const child = spawn(process.execPath, args, { cwd, stdio, env: { ...process.env, ...environment } });
  using _ = addAbortListener(signal, () => child.kill());
  if (child.stdout === null || child.stderr === null) return (await once(child, 'exit'))[0] === 0;
  const hang = Promise.withResolvers<void>();
  const timer = setTimeout(() => {
    process.stdout.write(`No output for ${silence / 1000} s. These processes are killed:\n`);
    for (const pid of withDescendants(String(child.pid))) kill(pid);
    hang.resolve();
  }, silence);
  child.stdout.on('data', () => timer.refresh()).pipe(process.stdout);
  child.stderr.on('data', () => timer.refresh()).pipe(process.stderr);
  const closed = once(child, 'close');
  await Promise.race([once(child, 'exit'), hang.promise]);
  await Promise.race([closed, sleep(drainTimeout, undefined, { ref: false })]);
  clearTimeout(timer);
  child.stdout.destroy();
  child.stderr.destroy();
  child.unref();
  return child.exitCode === 0;
}

function withDescendants(pid: string): readonly string[] {
  const children = listFolder(`/proc/${pid}/task`).flatMap(
    (task) => readText(`/proc/${pid}/task/${task}/children`)?.match(/\d+/g) ?? [],
  );
  return [pid, ...children.flatMap(withDescendants)];
}

function kill(pid: string): void {
  const command = readText(`/proc/${pid}/cmdline`)?.replaceAll(/[\0\n]/g, ' ');
  process.stdout.write(`${pid} waits in ${readText(`/proc/${pid}/wchan`)}: ${command?.slice(0, 300)}\n`);
  try {
    process.kill(Number(pid), 'SIGKILL');
  } catch {
    // It has ended with its parent.
  }
}
