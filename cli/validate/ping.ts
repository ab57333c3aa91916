/** Measures a route by the host's ping. */
import { createSocket } from 'node:dgram';
import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import { networkInterfaces } from 'node:os';
import { run } from '../../src/commands/run.ts';
import { readText } from '../../src/proc.ts';
import type { Route } from './tester.ts';

/** Bytes of the headers of IP and ICMP, by the version of IP. */
const headers: Readonly<Record<number, number>> = { 4: 28, 6: 48 };
/** Loopback has a greater MTU than a packet can have. */
const largestPacket = 65_535;

export async function ping(target: string): Promise<Route> {
  const { address, family } = await lookup(target);
  const name = await findInterface(address, family);
  const mtu = Number(readText(`/sys/class/net/${name}/mtu`));
  const send = async (...options: readonly string[]): Promise<{ loss: number; delay: number }> => {
    const { stdout, stderr } = await run('ping', ['-n', '-q', '-W', '2', '-i', '0.2', ...options, address], {
      expect: [0, 1, 2],
    });
    const loss = /([\d.]+)% packet loss/.exec(stdout)?.[1];
    if (loss === undefined) throw new Error(`ping ${address} has failed: ${stderr}`);
    return { loss: Math.round(Number(loss)), delay: Number(/= [\d.]+\/([\d.]+)/.exec(stdout)?.[1] ?? 0) };
  };
  // The large packets come first, so that ARP does not count as delay.
  const large = await send(
    '-c',
    '5',
    '-M',
    'do',
    '-s',
    String(Math.min(mtu, largestPacket) - (headers[family] ?? 0)),
  );
  return { interface: name, mtu, ...(await send('-c', '20')), carriesMtu: large.loss < 100 };
}

/** A UDP socket learns its own address from the route, and sends nothing. */
async function findInterface(address: string, family: number): Promise<string> {
  await using socket = createSocket(family === 4 ? 'udp4' : 'udp6');
  socket.connect(9, address);
  await once(socket, 'connect');
  const [own] = socket.address().address.split('%');
  const found = Object.entries(networkInterfaces()).find(([, all]) =>
    all?.some((each) => each.address === own),
  );
  if (found === undefined) throw new Error(`No interface leads to ${address}.`);
  // An address can have a label of its own, such as eth0:1.
  return found[0].replace(/:.*/, '');
}
