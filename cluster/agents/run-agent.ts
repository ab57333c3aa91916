/** Runs a fence agent as a program. */
import { setTimeout as sleep } from 'node:timers/promises';

/**
 * Milliseconds. dlm_controld starts a failed agent again at once. Without a pause, it would keep a processor busy and flood the log
 * for as long as the array or the power switch is away.
 */
const pauseAfterFailure = 1_000;

/** @param main answers the exit code, which is 1 for a failure. */
export async function runAgent(main: () => Promise<number>): Promise<void> {
  const code = await main();
  if (code === 1) await sleep(pauseAfterFailure);
  process.exitCode = code;
}
