import { bringUpCluster } from '../../cluster/pool/bring-up.ts';
import { loadStack } from '../../cluster/pool/load-stack.ts';
import { withXenApi } from '../../src/xen-api.ts';
import { readFlags } from '../command/options.ts';
import type { Terminal } from '../text/terminal.ts';

/** Milliseconds. If a host's xapi does not answer, each step on that host takes two and a half minutes. */
export const poolTimeout = 900_000;

/** `gfs2-sr pool enable` */
export async function enable(args: readonly string[], { print, note }: Terminal): Promise<void> {
  readFlags(args, []);
  await withXenApi(poolTimeout, (xapi) => bringUpCluster(xapi, note));
  await loadStack(note);
  print('All hosts of the pool are in the cluster; see gfs2-sr pool status.');
}
