import { askCorosync } from '../../cluster/corosync.ts';
import { askMonitor } from '../../cluster/guard/requests.ts';
import { readRecord } from '../../cluster/members/record.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { readFlags } from '../command/options.ts';
import type { Terminal } from '../text/terminal.ts';

/** Milliseconds for the monitor to answer. */
const timeout = 10_000;

/** `gfs2-sr cluster invite` */
export async function invite(args: readonly string[], terminal: Terminal): Promise<void> {
  readFlags(args, []);
  await printInvitation(terminal);
}

/** Creates an invitation, and prints the command that uses it. */
export async function printInvitation({ print }: Terminal): Promise<void> {
  const corosync = await askCorosync();
  const self = readRecord()?.nodes.find(({ id }) => id === corosync?.nodeId);
  if (self === undefined) {
    throw new PluginError(
      'MembersNotKept',
      "This cluster's hosts are those of its pool, or of its deployment: add and remove them there.",
    );
  }
  const invitation = await askMonitor({ call: 'invite' }, timeout);
  print('On the host that is to join, within an hour:');
  print('');
  print(`  gfs2-sr cluster join ${self.addresses[0]} <<< ${invitation}`);
  print('');
}
