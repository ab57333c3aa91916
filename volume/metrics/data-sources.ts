/** Converts metrics to the data sources of xapi's clients. See docs/monitoring.md. */

import type { Load, SrLoad } from './load.ts';
import type { DataSource } from './xcp-rrdd/data-sources.ts';

const MiB = 2 ** 20;
/** xapi's unit for latencies is the microsecond. */
const microseconds = 1e6;

/**
 * The data sources of an SR and its disks. The names that clients show are those of xapi's own plugin
 * (ocaml/xcp-rrdd/bin/rrdp-iostat of xen-api), because that plugin does not know these disks.
 */
export function toDataSources({ sr, load, lockRequests, storage, disks }: SrLoad): readonly DataSource[] {
  const { uuid } = sr;
  const owner = `sr ${uuid}`;
  const ofSr = (name: string, description: string, units: string, value: number | undefined): DataSource => ({
    name,
    owner,
    description,
    units,
    value,
    isDefault: true,
  });
  const { space, paths, locks } = storage;
  return [
    ofSr('size', 'Size of the SR', 'B', space && Number(space.total)),
    ofSr('free', 'Free space of the SR', 'B', space && Number(space.free)),
    ofSr('disks_running', 'Disks that run on the host', 'disks', disks.length),
    ofSr('disks_paused', 'Disks that wait for free space on the host', 'disks', countPaused(disks)),
    ofSr('paths_working', 'Paths to the LUN that work', 'paths', paths?.working),
    ofSr('paths_expected', 'Paths to the LUN that there should be', 'paths', paths?.expected),
    ofSr('locks_stopped', 'Whether the locks of the SR stand still', '', locks && Number(locks.stopped)),
    ofSr('lock_requests', 'Requests for locks per second', 'requests/s', lockRequests),
    ofSr('lock_latency', 'Average latency of requests for locks', 'μs', scale(locks?.latency, microseconds)),
    ...trafficOf(load, 'SR', 'host', (metric) => `${metric}_${uuid.slice(0, 8)}`),
    ...disks.flatMap(({ id, guest, load }) =>
      guest?.device === undefined
        ? trafficOf(load, 'disk', owner, (metric) => `disk_${id}_${metric}`, false)
        : trafficOf(load, 'VDI', `vm ${guest.uuid}`, (metric) => `vbd_${guest.device}_${metric}`),
    ),
  ];
}

function countPaused(disks: SrLoad['disks']): number {
  return disks.filter(({ state }) => state === 'paused').length;
}

function trafficOf(
  { reads, writes, both, underWay }: Load,
  what: string,
  owner: string,
  nameOf: (metric: string) => string,
  isDefault = true,
): readonly DataSource[] {
  const metrics: readonly (readonly [string, string, string, number | undefined])[] = [
    ['read', `Reads from the ${what}`, 'B/s', reads.bytes],
    ['write', `Writes to the ${what}`, 'B/s', writes.bytes],
    ['io_throughput_read', `Data read from the ${what}`, 'MiB/s', scale(reads.bytes, 1 / MiB)],
    ['io_throughput_write', `Data written to the ${what}`, 'MiB/s', scale(writes.bytes, 1 / MiB)],
    ['io_throughput_total', `All I/O of the ${what}`, 'MiB/s', scale(both.bytes, 1 / MiB)],
    ['iops_read', 'Read requests per second', 'requests/s', reads.requests],
    ['iops_write', 'Write requests per second', 'requests/s', writes.requests],
    ['iops_total', 'I/O requests per second', 'requests/s', both.requests],
    ['read_latency', 'Average latency of reads', 'μs', scale(reads.latency, microseconds)],
    ['write_latency', 'Average latency of writes', 'μs', scale(writes.latency, microseconds)],
    ['iowait', 'Time that all requests of a second took', 's/s', both.waited],
    ['inflight', 'Requests that are under way', 'requests', underWay],
  ];
  return metrics.map(([metric, description, units, value]) => ({
    name: nameOf(metric),
    owner,
    description,
    units,
    value,
    isDefault,
  }));
}

function scale(value: number | undefined, factor: number): number | undefined {
  return value === undefined ? undefined : value * factor;
}
