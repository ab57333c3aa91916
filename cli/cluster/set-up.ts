import { parseClusterConfiguration } from '../../cluster/configuration.ts';
import { UsageError } from '../command/index.ts';
import { readFlags } from '../command/options.ts';
import type { Terminal } from '../text/terminal.ts';

/** `gfs2-sr cluster set-up` */
export async function setUp(args: readonly string[], { print, note, readInput }: Terminal): Promise<void> {
  readFlags(args, []);
  const input = await readInput();
  if (input.trim() === '') throw new UsageError('there is no configuration on standard input');
  const { setUpCluster, tryOpenPorts } = await import('../../cluster/control.ts');
  const { node, written, restartNeeded, unfenced } = await setUpCluster(
    parseClusterConfiguration(input, note),
  );
  for (const path of written) note(`wrote ${path}`);
  await tryOpenPorts(note);
  if (unfenced.length > 0) {
    note(`no fencing device fences ${unfenced.join(', ')}: no SR can be attached until one does`);
  }
  if (restartNeeded) {
    note(
      'the cluster still runs with the earlier configuration; run gfs2-sr cluster stop and start to use the new one',
    );
  }
  print(
    written.length === 0
      ? `This host is set up as ${node.name} (node ${node.id}) already.`
      : `This host is set up as ${node.name} (node ${node.id}).`,
  );
}
