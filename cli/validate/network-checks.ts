/** Judges the networks of a pool, and its paths to an array. */
import { failed, orPassed, passed, type Verdict, warning } from './result.ts';
import type { Connection, Route, Tester } from './tester.ts';

/** A measured route from a host to another host, or to a portal. */
export interface Hop {
  readonly from: string;
  readonly to: string;
  readonly route: Route;
}

/** Milliseconds. gfs2 waits for the network at each lock, and for the array at each new block. */
const [slowNetwork, slowRead] = [5, 20];
const format = (milliseconds: number): string => `${milliseconds.toFixed(1)} ms`;

export function judgeRoutes(hops: readonly Hop[]): readonly Verdict[] {
  if (hops.length === 0) return [];
  const problems = hops.flatMap(({ from, to, route: { loss, delay, carriesMtu, mtu, interface: name } }) => {
    if (loss === 100)
      return warning(
        `${to} does not answer a ping of ${from}, so this route was not checked.`,
        'Check the route, and allow ICMP on it.',
      );
    if (!carriesMtu) {
      return failed(
        `${from} has the MTU ${mtu} on ${name}, and packets of that size do not reach ${to}. Large requests would hang.`,
        'Give the hosts, the switches and the array of that network the same MTU.',
      );
    }
    if (loss > 0)
      return warning(
        `${loss}% of the pings from ${from} to ${to} were lost.`,
        'Check the cables and switch ports.',
      );
    return delay < slowNetwork
      ? []
      : warning(
          `A ping from ${from} to ${to} takes ${format(delay)}.`,
          'Use a local network with less load.',
        );
  });
  const mtus = [...new Set(hops.map(({ route }) => route.mtu))].join(' and ');
  return orPassed(
    problems,
    `No loss, ${format(Math.max(...hops.map(({ route }) => route.delay)))} at most, and the MTU ${mtus} passes.`,
  );
}

/** @param timings milliseconds of reads, by the names of paths. */
export function judgeLatency(timings: ReadonlyMap<string, readonly number[]>): readonly Verdict[] {
  return [...timings].map(([name, times]) => {
    const median = times.toSorted((a, b) => a - b)[times.length >> 1] ?? 0;
    const found = `A read of ${name} takes ${format(median)}, and ${format(Math.max(...times))} at most.`;
    return median < slowRead
      ? passed(found)
      : warning(found, 'Check the load of the array and of the storage network.');
  });
}

/** @param hops to the portals. */
export function findSinglePoints(
  connections: ReadonlyMap<Tester, Connection>,
  hops: readonly Hop[],
): readonly Verdict[] {
  const hosts = [...connections.keys()];
  const those = (has: (connection: Connection, host: Tester) => boolean): string =>
    [...connections]
      .flatMap(([host, connection]) => (has(connection, host) ? [host.name] : []))
      .sort()
      .join(', ');
  const interfacesOf = ({ name }: Tester): number =>
    new Set(hops.flatMap(({ from, route }) => (from === name ? [route.interface] : []))).size;
  const cases = [
    [
      those(({ paths }) => paths.length === 1),
      'One path leads to the LUN',
      'Add a second path, over another switch.',
    ],
    [
      those(({ paths, hasMultipath }) => paths.length > 1 && !hasMultipath),
      'Only one of the paths is used, because multipathd has no map',
      'Enable multipathing on the host.',
    ],
    [
      those(({ paths }, host) => paths.length > 1 && interfacesOf(host) === 1),
      'All paths leave by one interface',
      'Unless that is a bond, add a second storage network.',
    ],
    [
      those((_, { addresses }) => hosts.length > 1 && addresses.length === 1),
      'The cluster has one network',
      'Unless that is a bond, give all hosts an address in a second one.',
    ],
  ] as const;
  return orPassed(
    cases.flatMap(([names, what, fix]) => (names === '' ? [] : [warning(`${what}: ${names}.`, fix)])),
    'Each host has several paths and networks.',
  );
}
