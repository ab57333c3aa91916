import { bringUpCluster, isEnabled } from '../../cluster/pool/bring-up.ts';
import { loadStack } from '../../cluster/pool/load-stack.ts';
import { readPool } from '../../cluster/pool/pool.ts';
import { plugStorage } from '../../cluster/pool/shared-srs.ts';
import { removeFile } from '../../src/atomic-file.ts';
import { hostPaths } from '../../src/host-paths.ts';
import { isCoordinator } from '../../src/pool-role.ts';
import { withXenApi } from '../../src/xen-api.ts';
import { readFlags } from '../command/options.ts';
import type { Terminal } from '../text/terminal.ts';
import { poolTimeout } from './enable.ts';

/**
 * An installation on a host without a cluster creates this file.
 * gfs2-sr-rejoin.service repeats the command while the file exists.
 */
const due = `${hostPaths.state}/rejoin`;

/**
 * `gfs2-sr pool rejoin`. An upgrade of XCP-ng from its ISO removes the package and the cluster's configuration. The monitor of
 * the coordinator brings a member back, but no monitor does that for the coordinator.
 */
export async function rejoin(args: readonly string[], { print, note }: Terminal): Promise<void> {
  readFlags(args, []);
  const pool = await withXenApi(poolTimeout, readPool);
  if (!isEnabled(pool)) print('The pool has no cluster; give it one: gfs2-sr pool enable');
  else if (!isCoordinator()) print("The pool's coordinator brings this host back; see gfs2-sr pool status.");
  else {
    await withXenApi(poolTimeout, (xapi) => bringUpCluster(xapi, note));
    await loadStack(note);
    await withXenApi(poolTimeout, async (xapi) => {
      for (const { ref } of pool.hosts) await plugStorage(xapi, ref);
    });
    print('All hosts of the pool are in the cluster, and have its SRs attached.');
  }
  removeFile(due);
}
