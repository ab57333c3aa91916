/** Asks the cluster's daemons, with a timeout of a few seconds for each question. */
import type { CommandResult } from '../src/commands/run.ts';
import { PluginError } from '../src/smapi/errors.ts';
import { logOf } from '../src/systemd/logs.ts';

/** Milliseconds for one question. An idle host answers in far less than a second. */
const timeout = 10_000;

/**
 * Runs a tool that asks a daemon, and returns its result with any exit code.
 *
 * @param unit the daemon's unit, without `.service`.
 * @throws PluginError `DaemonSilent` when no answer comes in time; CommandError when the tool cannot be run.
 */
export async function ask(
  unit: 'corosync' | 'dlm',
  tool: string,
  args: readonly string[] = [],
): Promise<CommandResult> {
  // This is loaded on demand, because only some calls run commands.
  const { CommandError, run } = await import('../src/commands/run.ts');
  try {
    return await run(tool, args, { timeout, expect: [0, 1, 2] });
  } catch (error) {
    if (!(error instanceof CommandError && error.timedOut)) throw error;
    throw new PluginError(
      'DaemonSilent',
      `The daemon of ${unit}.service has not answered ${tool} within ${timeout / 1000} s; see ${logOf(unit)}, and reset this host if it stays so.`,
      { cause: error },
    );
  }
}
