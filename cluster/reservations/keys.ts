/** The keys by which the hosts of a cluster register on its LUNs: `g2`, the cluster's name, and the host's number. */
import { createHash } from 'node:crypto';
import type { Key } from './commands.ts';

/** The key of a host, from its number in corosync. No other host ever gets that number. */
export function keyOf(cluster: string, nodeId: number): Key {
  return keyBeside(prefixOf(cluster), nodeId);
}

/** The number of a key's host. Undefined for keys of other clusters. */
export function hostOf(cluster: string, key: Key): number | undefined {
  return hostBeside(prefixOf(cluster), key);
}

/** The number of a key's host, if that is in the cluster of another key. */
export function hostBeside(own: Key, key: Key): number | undefined {
  return key.startsWith(own.slice(0, 12)) ? Number.parseInt(key.slice(12), 16) : undefined;
}

/** The key of a host in the cluster of another key. */
export function keyBeside(own: Key, nodeId: number): Key {
  return `${own.slice(0, 12)}${nodeId.toString(16).padStart(4, '0')}`;
}

/** A key of the same cluster that belongs to no host, because corosync's numbers begin at 1. */
export function placeholderKey(key: Key): Key {
  return keyBeside(key, 0);
}

/** Each check of a LUN needs the prefix for every key. */
const prefixes = new Map<string, string>();

function prefixOf(cluster: string): string {
  const prefix =
    prefixes.get(cluster) ?? `6732${createHash('sha256').update(cluster).digest('hex').slice(0, 8)}`;
  prefixes.set(cluster, prefix);
  return prefix;
}
