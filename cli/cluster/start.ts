import { readFlags } from '../command/options.ts';
import type { Terminal } from '../text/terminal.ts';

/** `gfs2-sr cluster start` */
export async function start(args: readonly string[], { print, note }: Terminal): Promise<void> {
  readFlags(args, []);
  const { startCluster, tryOpenPorts } = await import('../../cluster/control.ts');
  await tryOpenPorts(note);
  const { waitsFor } = await startCluster();
  print(
    waitsFor === undefined ? 'The cluster runs on this host.' : `The cluster is started here. ${waitsFor}`,
  );
}
