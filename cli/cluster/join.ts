import { setUpCluster, startCluster, tryOpenPorts } from '../../cluster/control.ts';
import { parseInvitation } from '../../cluster/members/invitation.ts';
import { askToJoin } from '../../cluster/members/join.ts';
import { configurationOf, formRecord } from '../../cluster/members/record.ts';
import { UsageError } from '../command/index.ts';
import type { Terminal } from '../text/terminal.ts';
import { readNamed } from './arguments.ts';
import { isClusterOf, isHalfJoined, requireFree, requireReady } from './ready.ts';

/** `gfs2-sr cluster join [--name HOST] ADDRESS < INVITATION` */
export async function join(args: readonly string[], terminal: Terminal): Promise<void> {
  const { name, others } = readNamed(args);
  const [host, ...more] = others;
  if (host === undefined || more.length > 0) {
    throw new UsageError('the address of one host of the cluster must be given');
  }
  const invitation = parseInvitation(await terminal.readInput());
  if (!(await isHalfJoined()) && !(await isClusterOf(host))) requireFree();
  await requireReady(terminal);
  const { record, key } = await askToJoin(host, invitation, name);
  await setUpCluster(configurationOf(record, Buffer.from(key, 'base64')), formRecord(record));
  await tryOpenPorts(terminal.note);
  const { waitsFor } = await startCluster();
  const names = record.nodes.filter((node) => node.name !== name).map((node) => node.name);
  terminal.print(
    waitsFor === undefined
      ? `This host is in ${record.name}, with ${names.join(', ')}.`
      : `This host has joined ${record.name}. ${waitsFor}`,
  );
}
