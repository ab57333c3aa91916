import type { CommandError, CommandOptions, CommandResult } from '../../src/commands/run.ts';

/** Runs a command with `src/commands/run.ts`, which is loaded on demand. */
export async function run(
  command: string,
  args: readonly string[],
  options?: CommandOptions,
): Promise<CommandResult> {
  const commands = await import('../../src/commands/run.ts');
  return commands.run(command, args, options);
}

/** The result of a command that may fail. */
export interface Outcome {
  /** Undefined if the command did not run or did not exit by itself. */
  readonly exitCode: number | undefined;
  /**
   * The most useful line of the command's output. For iscsiadm, this is the error of the daemon. Without an
   * exit code, this is the reason. Empty if there was no output.
   */
  readonly output: string;
}

// Checks the fields, because an import of the class would load execa.
export function isCommandError(error: unknown): error is CommandError {
  return error instanceof Error && 'exitCode' in error && 'stderr' in error;
}

/** Runs a command and returns its failure instead of throwing it. */
export async function attempt(
  command: string,
  args: readonly string[],
  options: CommandOptions = {},
): Promise<Outcome> {
  try {
    const { stdout, stderr } = await run(command, args, options);
    return { exitCode: 0, output: usefulLine(stderr) ?? usefulLine(stdout) ?? '' };
  } catch (error) {
    if (!isCommandError(error)) throw error;
    const { exitCode, stderr } = error;
    return {
      exitCode,
      output: exitCode === undefined ? error.message : (usefulLine(stderr) ?? error.message),
    };
  }
}

/**
 * Writes to a file of /sys in a separate process, because the write may hang in the kernel.
 *
 * @param timeout milliseconds.
 */
export async function writeToKernel(file: string, value: string, timeout: number): Promise<void> {
  await run('tee', [file], { input: value, timeout });
}

function usefulLine(text: string): string | undefined {
  const reported = /initiator reported error \((?:\d+ - )?(.+?)\)/.exec(text)?.[1];
  const last = text.split('\n').findLast((line) => line.trim() !== '');
  return reported ?? last?.trim();
}
