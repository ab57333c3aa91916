import { askCorosync } from '../../cluster/corosync.ts';
import { askMonitor } from '../../cluster/guard/requests.ts';
import { askHaStatus } from '../../cluster/ha-status.ts';
import { findBlocked, unblockCluster } from '../../cluster/unblock.ts';
import { readFlags } from '../command/options.ts';
import type { Terminal } from '../text/terminal.ts';

/** Milliseconds for the monitor to answer. */
const timeout = 40_000;

/** `gfs2-sr cluster unblock` */
export async function unblock(args: readonly string[], { print }: Terminal): Promise<void> {
  const flags = readFlags(args, ['yes']);
  const blocked = await findBlocked();
  if (blocked === undefined) return await unblockHa(flags.has('yes'), print);
  const { online, missing } = blocked;
  if (!flags.has('yes')) {
    print(`${online.join(', ')} would continue without ${missing.join(', ')}.`);
    print(
      'Make sure that these hosts are off. They are fenced first, so a host that still runs is reset, with its VMs.',
    );
    print('Nothing was changed. With --yes, the cluster continues.');
    return;
  }
  await unblockCluster();
  // Without this, the monitor would believe that this host is cut off, and would guard no LUN.
  await askMonitor({ call: 'recount' }, timeout);
  if ((await findUnproven()).length > 0) await askMonitor({ call: 'confirm-off' }, timeout);
  print(`${online.join(', ')} continue without ${missing.join(', ')}.`);
}

/** A cluster with quorum can still wait: high availability cannot prove that a host without a lease is off. */
async function unblockHa(isConfirmed: boolean, print: Terminal['print']): Promise<void> {
  const names = (await findUnproven()).join(', ');
  if (names === '') {
    print('The cluster is quorate: there is nothing to do.');
  } else if (isConfirmed) {
    await askMonitor({ call: 'confirm-off' }, timeout);
    print(`High availability continues without ${names}.`);
  } else {
    print(`High availability would restart the VMs of ${names}.`);
    print('Make sure that these hosts are off. Otherwise their VMs could run twice.');
    print('Nothing was changed. With --yes, high availability continues.');
  }
}

async function findUnproven(): Promise<readonly string[]> {
  return (await askHaStatus((await askCorosync())?.members ?? []))?.unproven ?? [];
}
