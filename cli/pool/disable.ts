import { takeDownCluster } from '../../cluster/pool/bring-up.ts';
import { loadStack } from '../../cluster/pool/load-stack.ts';
import { withXenApi } from '../../src/xen-api.ts';
import { readFlags } from '../command/options.ts';
import type { Terminal } from '../text/terminal.ts';
import { poolTimeout } from './enable.ts';

/** `gfs2-sr pool disable` */
export async function disable(args: readonly string[], { print, note }: Terminal): Promise<void> {
  readFlags(args, []);
  await withXenApi(poolTimeout, takeDownCluster);
  await loadStack(note);
  print('The pool has no cluster any more.');
}
