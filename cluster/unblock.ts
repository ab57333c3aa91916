/** Lets a cluster continue that waits for missing hosts. */

import { PluginError } from '../src/smapi/errors.ts';
import { logOf } from '../src/systemd/logs.ts';
import { waitUntil } from '../src/wait.ts';
import { ask } from './ask.ts';
import { askCorosync, type Corosync } from './corosync.ts';

/** Milliseconds for corosync to count the votes again. */
const timeout = 10_000;

/** The hosts of a cluster without quorum. */
export interface Blocked {
  /** The names of the hosts that are online and offline. */
  readonly online: readonly string[];
  readonly missing: readonly string[];
}

/**
 * Finds the hosts that the cluster needs for its quorum. Undefined if it has quorum.
 *
 * @throws PluginError `ClusterNotRunning`, `DaemonSilent`.
 */
export async function findBlocked(): Promise<Blocked | undefined> {
  const { quorate, members } = await askRunning();
  if (quorate) return undefined;
  const names = (online: boolean): readonly string[] =>
    members.filter((member) => member.online === online).map(({ name }) => name);
  return { online: names(true), missing: names(false) };
}

/**
 * Gives the online hosts their quorum. dlm fences the others before any host gets a lock.
 *
 * @throws PluginError `StillBlocked`, and as {@link findBlocked}.
 */
export async function unblockCluster(): Promise<void> {
  const { members, twoNode } = await askRunning();
  const online = members.filter((member) => member.online).length;
  // corosync tells all online hosts, but only if the value changes.
  for (const value of ['0', '1']) {
    await ask('corosync', 'corosync-cmapctl', ['-s', 'quorum.cancel_wait_for_all', 'u8', value]);
  }
  // This comes second, because the first command counts all hosts. It is valid until hosts return.
  if (!twoNode && online * 2 <= members.length)
    await ask('corosync', 'corosync-quorumtool', ['-e', String(online)]);
  if (await waitUntil(async () => (await askRunning()).quorate, { timeout, every: 200 })) return;
  throw new PluginError(
    'StillBlocked',
    `Corosync keeps waiting for the other hosts; see ${logOf('corosync')}.`,
  );
}

async function askRunning(): Promise<Corosync> {
  const corosync = await askCorosync();
  if (corosync !== undefined) return corosync;
  throw new PluginError(
    'ClusterNotRunning',
    'Corosync does not run on this host; run: gfs2-sr cluster start',
  );
}
