/** Follows a packet through the rules of iptables. */
import { isIP } from 'node:net';
import { isInNetworkOf } from '../../cluster/members/addresses.ts';

/** The first packet of a connection from another host. */
export interface Packet {
  readonly protocol: 'sctp' | 'udp';
  readonly port: number;
  /** Unknown before the cluster is set up. */
  readonly source?: string;
}

export type Verdict = 'open' | 'closed' | 'unknown';

/**
 * Whether rules accept the first packet of another host.
 *
 * @param rules in the format of `iptables-save`.
 */
export function admits(rules: string, packet: Packet): Verdict {
  const filter = /^\*filter\n([\s\S]*?)^COMMIT/m.exec(rules)?.[1];
  if (filter === undefined) return 'open';
  const chains = new Map<string, (readonly string[])[]>();
  for (const line of filter.split('\n')) {
    const [command, chain = '', ...rule] = line.match(/"[^"]*"|\S+/g) ?? [];
    if (command === '-A') chains.set(chain, [...(chains.get(chain) ?? []), rule]);
  }
  const outcomes = new Set<string>();
  const isOver = walk(chains, 'INPUT', packet, outcomes);
  if (!isOver) outcomes.add(/^:INPUT (\w+)/m.exec(filter)?.[1] ?? 'ACCEPT');
  if (outcomes.size > 1) return 'unknown';
  return outcomes.has('ACCEPT') ? 'open' : 'closed';
}

/**
 * Collects the possible outcomes for a packet in a chain.
 *
 * @returns whether the packet certainly stops in this chain, so that later rules do not matter.
 */
function walk(
  chains: ReadonlyMap<string, readonly (readonly string[])[]>,
  chain: string,
  packet: Packet,
  outcomes: Set<string>,
): boolean {
  for (const rule of chains.get(chain) ?? []) {
    const jump = rule.findIndex((word) => word === '-j' || word === '-g');
    const target = rule[jump + 1] ?? '';
    const match = jump === -1 ? false : matches(rule.slice(0, jump), packet);
    if (match === false) continue;
    if (target === 'RETURN') {
      if (match === true) return false;
    } else if (['ACCEPT', 'DROP', 'REJECT'].includes(target)) {
      outcomes.add(target === 'ACCEPT' ? 'ACCEPT' : 'DROP');
      if (match === true) return true;
    } else if (walk(chains, target, packet, outcomes) && match === true) return true;
  }
  return false;
}

/** Whether a rule's conditions match a packet; undefined if that depends on more than its port and source. */
function matches(conditions: readonly string[], packet: Packet): boolean | undefined {
  let result: boolean | undefined = true;
  for (let at = 0; at < conditions.length; at += 2) {
    const isNegated = conditions[at] === '!';
    if (isNegated) at += 1;
    const [option = '', value = ''] = conditions.slice(at, at + 2);
    const holds = condition(option, value, packet);
    if (holds === undefined) result = undefined;
    else if (holds === isNegated) return false;
  }
  return result;
}

function condition(option: string, value: string, { protocol, port, source }: Packet): boolean | undefined {
  switch (option) {
    case '-m':
    case '--comment':
      return true;
    case '-p':
      return value === protocol || value === 'all';
    case '--dport':
    case '--dports':
      return value.split(',').some((range) => {
        const [first = '0', last = first] = range.split(':');
        return port >= Number(first) && port <= Number(last || 65_535);
      });
    case '--state':
    case '--ctstate':
      return value.split(',').includes('NEW');
    case '-s':
      return source === undefined ? undefined : isIn(source, value);
    case '-i':
      return value === 'lo' ? false : undefined;
    default:
      return undefined;
  }
}

function isIn(source: string, network: string): boolean | undefined {
  const [address = '', prefix = isIP(address) === 6 ? '128' : '32'] = network.split('/');
  if (isIP(source) === 0 || !/^\d+$/.test(prefix)) return undefined;
  return isInNetworkOf(source, { address, prefix: Number(prefix) });
}
