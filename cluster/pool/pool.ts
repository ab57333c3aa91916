/** Reads a pool from xapi. */
import { type XenApi, XenApiError } from '../../src/xen-api.ts';

/** A host of the pool. */
export interface PoolHost {
  readonly ref: string;
  readonly uuid: string;
  /** The name that people gave it, which can be any text, and its host name. */
  readonly label: string;
  readonly hostname: string;
  /** False while it starts, or is in maintenance mode. */
  readonly isEnabled: boolean;
  /** Its IPv4 addresses, by the networks' refs. */
  readonly addresses: ReadonlyMap<string, string>;
}

export interface Pool {
  readonly ref: string;
  readonly uuid: string;
  /** The ref of the coordinator. */
  readonly coordinator: string;
  /** High availability, if it is on: its cluster stack, and for how many lost hosts xapi should plan and has planned. */
  readonly ha: { readonly stack: string; readonly tolerated: number; readonly planned: number } | undefined;
  readonly otherConfig: Readonly<Record<string, string>>;
  /** By their labels. */
  readonly hosts: readonly PoolHost[];
  /** The network over which xapi's hosts talk. */
  readonly managementNetwork: string;
}

type Records<T> = Readonly<Record<string, T>>;

interface PoolRecord {
  readonly uuid: string;
  readonly master: string;
  readonly ha_enabled: boolean;
  readonly ha_cluster_stack: string;
  readonly ha_host_failures_to_tolerate: number;
  readonly ha_plan_exists_for: number;
  readonly other_config: Readonly<Record<string, string>>;
}

interface HostRecord {
  readonly uuid: string;
  readonly enabled: boolean;
  readonly name_label: string;
  readonly hostname: string;
}

interface PifRecord {
  readonly host: string;
  readonly network: string;
  readonly management: boolean;
  readonly currently_attached: boolean;
  readonly IP: string;
}

/** Reads the pool that this host belongs to. */
export async function readPool(xapi: XenApi): Promise<Pool> {
  const [pools, hosts, pifs] = await Promise.all([
    xapi.call<Records<PoolRecord>>('pool.get_all_records'),
    xapi.call<Records<HostRecord>>('host.get_all_records'),
    xapi.call<Records<PifRecord>>('PIF.get_all_records'),
  ]);
  const [[ref, pool] = []] = Object.entries(pools);
  if (ref === undefined || pool === undefined) throw new Error('xapi knows no pool');
  const used = Object.values(pifs).filter(({ IP, currently_attached }) => currently_attached && IP !== '');
  return {
    ref,
    uuid: pool.uuid,
    coordinator: pool.master,
    ha: pool.ha_enabled
      ? {
          stack: pool.ha_cluster_stack,
          tolerated: Number(pool.ha_host_failures_to_tolerate),
          planned: Number(pool.ha_plan_exists_for),
        }
      : undefined,
    otherConfig: pool.other_config,
    managementNetwork: used.find(({ management }) => management)?.network ?? '',
    hosts: Object.entries(hosts)
      .map(([host, { uuid, name_label, hostname, enabled }]) => ({
        ref: host,
        uuid,
        label: name_label,
        hostname,
        isEnabled: enabled,
        addresses: new Map(used.filter((pif) => pif.host === host).map(({ network, IP }) => [network, IP])),
      }))
      .sort((a, b) => a.label.localeCompare(b.label, 'en', { numeric: true }) || (a.uuid < b.uuid ? -1 : 1)),
  };
}

/** Adds a key to the pool's other-config. Does nothing if the key exists, with any value. */
export async function addToPool(xapi: XenApi, { ref }: Pool, key: string, value: string): Promise<void> {
  try {
    await xapi.call('pool.add_to_other_config', ref, key, value);
  } catch (error) {
    if (!(error instanceof XenApiError && error.code === 'MAP_DUPLICATE_KEY')) throw error;
  }
}
