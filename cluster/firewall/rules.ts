/** Forms the rules of iptables that admit the hosts of a cluster. All of them are in one chain of our own. */
import { isIPv6 } from 'node:net';

/** The program for a kind of addresses. */
export type Family = 'iptables' | 'ip6tables';

/** The addresses of a cluster's hosts, and the number of its networks. */
export interface Peers {
  readonly addresses: readonly string[];
  readonly links: number;
}

/** Joining hosts connect to this TCP port. corosync uses the same number for UDP. */
export const joinPort = 5405;

/** packaging/package/close-ports removes the chain by this name. */
export const chain = 'gfs2-sr';
export const jump = `-A INPUT -j ${chain}`;
/** The address of a joining host is unknown. The invitation protects this port. */
export const joinRule = `-A ${chain} -p tcp -m tcp --dport ${joinPort} -j ACCEPT`;

/** Each link of knet uses the next port: corosync.conf(5). For dlm, see dlm_controld(8). */
export const corosyncPort = 5405;
export const dlmPort = 21_064;

/** Whether a line declares our chain, is in it, or jumps to it. A saved line can begin with counters. */
const ownLine = new RegExp(`^(:${chain} |(\\[\\d+:\\d+\\] )?-A (${chain} |INPUT -j ${chain}\\s*$))`);

export function familyOf(address: string): Family {
  return isIPv6(address) ? 'ip6tables' : 'iptables';
}

/** Reads the hosts from the text of a corosync.conf. */
export function peersOf(corosyncConf: string): Peers {
  const rings = [...corosyncConf.matchAll(/^\s*ring(\d)_addr:\s*(\S+)/gm)];
  return {
    addresses: rings.map(([, , address = '']) => address),
    links: Math.max(0, ...rings.map(([, ring]) => Number(ring))) + 1,
  };
}

/** The ports of corosync, in the form of iptables. */
export function corosyncPorts(links: number): string {
  return links === 1 ? `${corosyncPort}` : `${corosyncPort}:${corosyncPort + links - 1}`;
}

/** Each address gets the ports of all links, because a new network can change the numbers of the others. */
export function formRules({ addresses, links }: Peers, family: Family): readonly string[] {
  return [...new Set(addresses)]
    .filter((address) => familyOf(address) === family)
    .flatMap((address) =>
      [
        `-p udp -m udp --dport ${corosyncPorts(links)}`,
        `-p sctp -m sctp --dport ${dlmPort}`,
        // On a further network, conntrack takes the answers of SCTP for a new connection.
        `-p sctp -m sctp --sport ${dlmPort}`,
      ].map((match) => `-A ${chain} -s ${address} ${match} -j ACCEPT`),
    );
}

/**
 * Whether the host's own rules may reject a packet.
 *
 * @param saved in the format of `iptables-save`, as in the functions below.
 */
export function filtersInput(saved: string): boolean {
  return splitAtFilter(withRules(saved, [])).filter.some((line) =>
    /^\s*(:INPUT\s+DROP|(\[\d+:\d+\]\s+)?(-A|-I|--append|--insert)\s+INPUT\s)/.test(line),
  );
}

/** Our lines, without the declaration of the chain. */
export function ownRules(saved: string): readonly string[] {
  return saved.split('\n').filter((line) => ownLine.test(line) && !line.startsWith(':'));
}

/** Replaces our lines, and keeps all others byte for byte. Without rules, our chain is removed. */
export function withRules(saved: string, rules: readonly string[]): string {
  const { before, filter, after } = splitAtFilter(saved);
  const lines = filter.filter((line) => !ownLine.test(line));
  if (rules.length === 0 || lines.length === 0) return [...before, ...lines, ...after].join('\n');
  const first = lines.findIndex((line) => /^\s*(-|\[|COMMIT)/.test(line));
  // The jump stays behind rules that an admin has put before it.
  const jumpAt = filter.findIndex((line) => line.trimEnd().endsWith(jump) && ownLine.test(line));
  const ahead = filter.slice(0, Math.max(jumpAt, 0)).filter((line) => !ownLine.test(line)).length;
  const edited = lines
    .toSpliced(Math.max(ahead, first), 0, jump, ...rules)
    .toSpliced(first, 0, `:${chain} - [0:0]`);
  return [...before, ...edited, ...after].join('\n');
}

/** The input for `iptables-restore --noflush` that replaces our rules in one step. Declaring a chain empties it. */
export function formChange(saved: string, rules: readonly string[]): string {
  const jumps = ownRules(saved).filter((line) => line === jump);
  const changes =
    rules.length === 0
      ? [...jumps.map(() => `-D INPUT -j ${chain}`), `-X ${chain}`]
      : [...rules, ...(jumps.length === 0 ? [`-I INPUT 1 -j ${chain}`] : [])];
  return ['*filter', `:${chain} - [0:0]`, ...changes, 'COMMIT', ''].join('\n');
}

/** Splits the lines at the table `filter`, which ends with its COMMIT. */
function splitAtFilter(saved: string): Readonly<Record<'before' | 'filter' | 'after', readonly string[]>> {
  const lines = saved.split('\n');
  const start = lines.findIndex((line) => line.trim() === '*filter');
  const end = lines.findIndex((line, index) => index > start && line.trim() === 'COMMIT') + 1;
  if (start === -1 || end === 0) return { before: lines, filter: [], after: [] };
  return { before: lines.slice(0, start), filter: lines.slice(start, end), after: lines.slice(end) };
}
