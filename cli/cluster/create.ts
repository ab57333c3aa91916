import { randomBytes } from 'node:crypto';
import { isIPv6 } from 'node:net';
import { setUpCluster, startCluster, tryOpenPorts } from '../../cluster/control.ts';
import { hostAddresses, isInNetworkOf } from '../../cluster/members/addresses.ts';
import { configurationOf, formRecord, parseRecord } from '../../cluster/members/record.ts';
import { readText } from '../../src/proc.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { UsageError } from '../command/index.ts';
import type { Terminal } from '../text/terminal.ts';
import { readNamed } from './arguments.ts';
import { printInvitation } from './invite.ts';
import { requireFree, requireReady } from './ready.ts';

const keyBytes = 256;

/** `gfs2-sr cluster create [--name HOST] [ADDRESS...]` */
export async function create(args: readonly string[], terminal: Terminal): Promise<void> {
  const { name, others: given } = readNamed(args);
  const addresses = given.length > 0 ? given : [usualAddress()];
  requireFree();
  await requireReady(terminal);
  const record = parseRecord(
    formRecord({
      revision: 1,
      lastId: 1,
      // The name must be unique, because each gfs2 has it in its superblock and may meet another cluster.
      name: `cluster-${randomBytes(4).toString('hex')}`,
      token: 10_000,
      nodes: [{ id: 1, name, addresses }],
    }),
  );
  await setUpCluster(configurationOf(record, randomBytes(keyBytes)), formRecord(record));
  await tryOpenPorts(terminal.note);
  await startCluster();
  terminal.print(`${name} (${addresses.join(', ')}) is the first host of ${record.name}.`);
  await printInvitation(terminal);
  terminal.print('For each further host: gfs2-sr cluster invite');
}

/** The only address of this host, or the address in the network of the default route. */
function usualAddress(): string {
  const own = hostAddresses().filter(({ address }) => !isIPv6(address));
  const [first, ...others] = own;
  if (first === undefined) {
    throw new PluginError('NoAddress', 'This host has no IPv4 address; name the one that other hosts reach.');
  }
  if (others.length === 0) return first.address;
  const gateway = defaultGateway();
  const found = own.find((address) => gateway !== undefined && isInNetworkOf(gateway, address));
  if (found !== undefined) return found.address;
  throw new UsageError(
    `name the addresses by which other hosts reach this one, one a network: ${own.map(({ address }) => address).join(' ')}`,
  );
}

/** The numbers in /proc/net/route are in the processor's byte order. */
function defaultGateway(): string | undefined {
  const route = /^\S+\t00000000\t([0-9A-F]{8})\t/m.exec(readText('/proc/net/route') ?? '')?.[1];
  return route === undefined ? undefined : [...Buffer.from(route, 'hex').reverse()].join('.');
}
