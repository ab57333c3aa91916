import { forgetCluster, requireOwnFiles, requireUnused, stopCluster } from '../../cluster/control.ts';
import { askMonitor } from '../../cluster/guard/requests.ts';
import { readRecord } from '../../cluster/members/record.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { readFlags } from '../command/options.ts';
import type { Terminal } from '../text/terminal.ts';
import { changeTimeout } from './remove.ts';

/** `gfs2-sr cluster leave` */
export async function leave(args: readonly string[], { print, note }: Terminal): Promise<void> {
  const flags = readFlags(args, ['yes']);
  requireOwnFiles();
  requireUnused();
  const record = readRecord();
  if (record?.nodes.length === 1 && !flags.has('yes')) {
    throw new PluginError(
      'LastHost',
      `This is the only host of ${record.name}, and no other cluster can attach the SRs that were made in it. With --yes, it leaves all the same.`,
    );
  }
  if (record !== undefined && record.nodes.length > 1) {
    try {
      await askMonitor({ call: 'leave' }, changeTimeout);
    } catch (error) {
      // The host can leave anyway, because any other host can remove it later.
      note(
        `the other hosts were not told, remove it there (gfs2-sr cluster remove): ${(error as Error).message}`,
      );
    }
  }
  await stopCluster();
  await forgetCluster();
  print('This host is in no cluster any more.');
}
