/** Asks the running corosync what it has noticed, and changes how it waits and counts. A reload of its configuration undoes the changes. */
import { ask } from './ask.ts';

/** Sets for how many milliseconds corosync waits for silent hosts after the token's timeout. Undefined restores its default. */
export async function setConsensus(milliseconds: number | undefined): Promise<void> {
  const key = 'totem.consensus';
  // The removal fails if a reload has removed the key.
  if (milliseconds === undefined) await ask('corosync', 'corosync-cmapctl', ['-d', key]);
  else await change('corosync-cmapctl', ['-s', key, 'u32', String(milliseconds)]);
}

/** Ends that wait now. A lower consensus would only count from corosync's next attempt on. */
export async function stopWaiting(): Promise<void> {
  await change('corosync-cmapctl', ['-s', 'runtime.force_gather', 'str', 'yes']);
}

/** The hosts that corosync reaches by one network, or by any. */
export async function askHeard(link?: number): Promise<readonly number[]> {
  const statistics = await change('corosync-cmapctl', ['-m', 'stats', 'stats.knet']);
  const links = statistics.matchAll(/^stats\.knet\.node(\d+)\.link(\d+)\.connected \(\w+\) = 1$/gm);
  const chosen = [...links].filter(([, , number]) => link === undefined || Number(number) === link);
  return [...new Set(chosen.map(([, host]) => Number(host)))];
}

/** A time in which corosync did not run. */
export interface Stall {
  /** Milliseconds, including up to a third of the token's timeout in which corosync was only idle. */
  readonly length: number;
  /** Milliseconds since its end, by the time of day. */
  readonly age: number;
}

/** The last ten stalls of corosync. */
export async function askStalls(): Promise<readonly Stall[]> {
  // The tool fails if no key matches. This prefix covers stats.schedmiss, and stats.srp, which always exists.
  const statistics = await change('corosync-cmapctl', ['-m', 'stats', 'stats.s']);
  const stalls = statistics.matchAll(/^(\S+)\.delay \(\w+\) = ([\d.]+)\n\1\.timestamp \(\w+\) = (\d+)$/gm);
  return [...stalls].map(([, , length, end]) => ({ length: Number(length), age: Date.now() - Number(end) }));
}

/** Lowers the expected votes on all present hosts. This also ends `wait_for_all`. Hosts that return raise them again. */
export async function expectVotes(votes: number): Promise<void> {
  await change('corosync-quorumtool', ['-e', String(votes)]);
}

async function change(tool: string, words: readonly string[]): Promise<string> {
  const { exitCode, stdout, stderr } = await ask('corosync', tool, words);
  if (exitCode !== 0)
    throw new Error(`${tool} ${words.join(' ')}: ${stderr.trim() || `exit code ${exitCode}`}`);
  return stdout;
}
