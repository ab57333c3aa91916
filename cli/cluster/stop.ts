import { readFlags } from '../command/options.ts';
import type { Terminal } from '../text/terminal.ts';

/** `gfs2-sr cluster stop` */
export async function stop(args: readonly string[], { print }: Terminal): Promise<void> {
  readFlags(args, []);
  const { stopCluster } = await import('../../cluster/control.ts');
  await stopCluster();
  print('The cluster is stopped on this host.');
}
