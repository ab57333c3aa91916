/** Runs commands of the host, and waits for them. */
import { readFileSync } from 'node:fs';
import { setTimeout as sleep, setImmediate as turn } from 'node:timers/promises';
import { execa, type Subprocess } from 'execa';
import { nativeFile } from '../addon.ts';
import { CommandError } from './command-error.ts';
import { commandEnvironment } from './find-command.ts';

export { CommandError };

/** The output and exit code of a command. */
export interface CommandResult {
  readonly stdout: string;
  readonly stderr: string;
  readonly exitCode: number;
}

/** Options for a command. */
export interface CommandOptions {
  /** Text for its standard input. Secrets belong here, and never into the arguments. */
  readonly input?: string;
  /** Variables in addition to those of every command. Unlike arguments, other users cannot read them. */
  readonly environment?: Readonly<Record<string, string>>;
  /** Milliseconds until it is killed; 60,000 by default. */
  readonly timeout?: number;
  /** Exit codes that count as success; `[0]` by default. */
  readonly expect?: readonly number[];
  /** The encoding of its output: `utf8` by default, or `hex` for bytes. */
  readonly encoding?: 'utf8' | 'hex';
  /**
   * Descriptors that it inherits as 3, 4 and so on. Their locks last until the command ends, even if this
   * process dies first.
   */
  readonly inherit?: readonly number[];
  /** Receives its standard output in pieces, as the command prints it. */
  readonly onOutput?: (text: string) => void;
  /** Whether its standard output is also kept in memory; true by default. */
  readonly keepOutput?: boolean;
  /**
   * Whether it uses the processor and the storage only when no other process needs them. Never set this for
   * our own processes: others would wait for their locks.
   */
  readonly inBackground?: boolean;
  /**
   * Whether it is killed when this process dies. Otherwise it could still make changes while another process
   * recovers from our death.
   */
  readonly diesWithUs?: boolean;
  /**
   * Stops the command when aborted, by SIGTERM and then by SIGKILL. It has ended when {@link run} throws the
   * signal's reason.
   */
  readonly signal?: AbortSignal;
}

/**
 * Milliseconds from SIGTERM to SIGKILL for a command that timed out, and from SIGKILL until the call gives
 * up.
 */
const killDelay = 2_000;

const background = ['ionice', '-c', 'idle', 'nice', '-n', '19'];

/** The program that makes a command die with this process. */
function binding(): readonly string[] {
  return [nativeFile('bound-command'), String(process.pid)];
}

/** Kills a command that still runs after `timeout` ms, and returns whether it did so. `signal` ends the wait. */
async function killWhenLate(
  command: Pick<Subprocess, 'kill' | 'nodeChildProcess'>,
  timeout: number,
  signal: AbortSignal,
): Promise<boolean> {
  await sleep(timeout, undefined, { signal }).catch(() => {});
  // After this process was blocked, Node runs its timers before it learns that the command has long ended.
  if (!signal.aborted) await turn();
  const { exitCode, signalCode } = command.nodeChildProcess;
  if (signal.aborted || exitCode !== null || signalCode !== null) return false;
  command.kill();
  return true;
}

/** The reason why a killed command has not ended. */
type StuckState = 'held' | 'gone';

/**
 * Returns the reason why a command has not ended `limit` ms after its start.
 *
 * - `held`: the kernel holds its process, because a process that waits for storage or a lock survives
 * SIGKILL.
 * - `gone`: the process has ended, but one of its children still has its output open.
 *
 * On a busy host, a killed process can take long to end, and our own timers can be late. So the state must be
 * the same several times in a row.
 */
async function waitUntilStuck(
  pid: number | undefined,
  limit: number,
  signal: AbortSignal,
): Promise<StuckState> {
  await sleep(limit, undefined, { signal, ref: false }).catch(() => {});
  let state = stuckState(pid);
  for (let alike = 0; alike < 5 && !signal.aborted; alike += 1) {
    await sleep(500, undefined, { signal, ref: false }).catch(() => {});
    const now = stuckState(pid);
    if (now === undefined || now !== state) alike = -1;
    state = now;
  }
  return state ?? 'gone';
}

/** The current reason; undefined for a process that is ending. */
function stuckState(pid: number | undefined): StuckState | undefined {
  try {
    // proc(5): the state follows the name in brackets.
    const state = /\) (\S)/.exec(readFileSync(`/proc/${pid}/stat`, 'utf8'))?.[1];
    return state === 'D' ? 'held' : state === 'Z' ? 'gone' : undefined;
  } catch {
    return 'gone';
  }
}

/**
 * Runs a command without a shell, in the C locale, and waits for it.
 *
 * @throws CommandError with the command, its exit code and the last cause in its stderr; the reason of an
 * aborted `signal`.
 */
export async function run(
  command: string,
  args: readonly string[],
  options: CommandOptions = {},
): Promise<CommandResult> {
  const timeout = Math.ceil(options.timeout ?? 60_000);
  const [program = '', ...rest] = [
    ...(options.inBackground === true ? background : []),
    ...(options.diesWithUs === true ? binding() : []),
    command,
    ...args,
  ];
  const running = execa(program, rest, {
    env: { ...commandEnvironment, ...options.environment },
    input: options.input ?? '',
    // execa's type knows descriptors up to 9, but it takes any.
    stdio: ['pipe', 'pipe', 'pipe', ...(options.inherit ?? []).map((fd) => fd as 3)],
    forceKillAfterDelay: killDelay,
    reject: false,
    stripFinalNewline: true,
    encoding: options.encoding ?? 'utf8',
    buffer: { stdout: options.keepOutput ?? true },
    ...(options.signal === undefined ? {} : { cancelSignal: options.signal }),
  });
  const { onOutput } = options;
  if (onOutput !== undefined) running.stdout.on('data', (chunk: Buffer) => onOutput(String(chunk)));
  const ended = new AbortController();
  const isKilled = killWhenLate(running, timeout, ended.signal);
  const result = await Promise.race([
    running,
    waitUntilStuck(running.pid, timeout + 2 * killDelay, ended.signal),
  ]);
  ended.abort();
  if (result === 'held') {
    throw new CommandError(
      `${command} did not end within ${timeout} ms, and cannot be killed: the kernel holds process ${running.pid}.`,
      undefined,
      '',
      { timedOut: true, stuck: running.pid },
    );
  }
  if (result !== 'gone' && result.isCanceled) throw options.signal?.reason;
  if (result === 'gone' || (await isKilled)) {
    const said = result === 'gone' ? '' : result.stderr;
    throw new CommandError(`${command} did not end within ${timeout} ms.`, undefined, said, {
      timedOut: true,
    });
  }
  if (result.exitCode === undefined) {
    const why =
      result.code === 'ENOENT'
        ? 'is not installed on this host'
        : `could not be run (${result.code ?? result.signal ?? 'unknown cause'})`;
    throw new CommandError(`${command} ${why}.`, undefined, result.stderr);
  }
  if (!(options.expect ?? [0]).includes(result.exitCode)) {
    // dmsetup ends each failure with this line, and gives the cause before it.
    const said = result.stderr.split('\n').findLast((line) => !['', 'Command failed.'].includes(line.trim()));
    throw new CommandError(
      `${command} failed with exit code ${result.exitCode}${said === undefined ? '' : `: ${said.trim()}`}`,
      result.exitCode,
      result.stderr,
    );
  }
  return { stdout: result.stdout ?? '', stderr: result.stderr, exitCode: result.exitCode };
}
