/** Formats the load of SRs and disks for `gfs2-sr top`. */
import { isDom0 } from '../../datapath/running/index.ts';
import { formatSize } from '../../src/size.ts';
import type { JsonObject } from '../../src/smapi/json.ts';
import type { DiskLoad, Load, SrLoad } from '../../volume/metrics/load.ts';
import { describeLimits, limitsToJson } from '../text/limits.ts';
import type { Column } from '../text/table.ts';
import type { VolumeNames } from './names.ts';

/** A row of the table. */
export interface Row {
  readonly name: string;
  readonly user: string;
  readonly load: Load;
  readonly limits: string;
  readonly isSr: boolean;
}

/** The rows of SRs, each with its disks below it. The busiest come first. */
export function toRows(srs: readonly SrLoad[], names: VolumeNames): readonly Row[] {
  return srs.toSorted(byLoad).flatMap(({ sr, load, disks }) => [
    { name: sr.name || sr.uuid, user: '', load, limits: '', isSr: true },
    ...disks.toSorted(byLoad).map((disk) => ({
      name: `  ${names.of(disk.id) || disk.id}${disk.state === 'running' ? '' : ` (${disk.state})`}`,
      user: describeUser(disk),
      load: disk.load,
      limits: describeLimits(disk.limits),
      isSr: false,
    })),
  ]);
}

function byLoad(a: { readonly load: Load }, b: { readonly load: Load }): number {
  const of = ({ both }: Load): number => both.bytes ?? 0;
  return of(b.load) - of(a.load) || (b.load.both.requests ?? 0) - (a.load.both.requests ?? 0);
}

function describeUser({ guest, domains }: DiskLoad): string {
  if (guest !== undefined) return guest.name;
  return domains.every(isDom0) ? 'this host' : `domain ${domains.find((domain) => !isDom0(domain))}`;
}

/** Only hosts with limits show them, because a terminal has no room to spare. */
export function columnsFor(rows: readonly Row[]): readonly Column<Row>[] {
  const hasLimits = rows.some(({ limits }) => limits !== '');
  return hasLimits ? [...columns, { title: 'LIMITS', value: ({ limits }) => limits }] : columns;
}

const columns: readonly Column<Row>[] = [
  {
    title: 'NAME',
    value: ({ name }) => name,
    shrinks: 'text',
    style: ({ isSr }) => (isSr ? 'title' : undefined),
  },
  { title: 'VM', value: ({ user }) => user, shrinks: 'text' },
  { title: 'READS/S', value: ({ load }) => formatCount(load.reads.requests), align: 'right' },
  { title: 'WRITES/S', value: ({ load }) => formatCount(load.writes.requests), align: 'right' },
  { title: 'READ/S', value: ({ load }) => formatBytes(load.reads.bytes), align: 'right' },
  { title: 'WRITTEN/S', value: ({ load }) => formatBytes(load.writes.bytes), align: 'right' },
  { title: 'LATENCY', value: ({ load }) => formatLatency(load), align: 'right' },
  { title: 'QUEUE', value: ({ load }) => formatCount(load.underWay), align: 'right' },
];

const unknown = '?';

function formatCount(count: number | undefined): string {
  if (count === undefined) return unknown;
  return count > 0 && count < 10 ? String(Number(count.toFixed(1)) || '<0.1') : String(Math.round(count));
}

function formatBytes(bytes: number | undefined): string {
  return bytes === undefined ? unknown : formatSize(BigInt(Math.round(bytes)));
}

function formatLatency({ both: { requests, latency } }: Load): string {
  if (latency !== undefined) return `${(latency * 1_000).toFixed(latency < 0.01 ? 2 : 0)} ms`;
  return requests === 0 ? '-' : unknown;
}

/** The JSON of an SR. See docs/command-line.md. */
export function toJson({ sr, storage, load, lockRequests, disks }: SrLoad, names: VolumeNames): JsonObject {
  const { space, paths, locks } = storage;
  return {
    uuid: sr.uuid,
    name: sr.name,
    size: space?.total ?? null,
    free: space?.free ?? null,
    paths: paths === undefined ? null : { ...paths },
    locks:
      locks === undefined
        ? null
        : { stopped: locks.stopped, requests: lockRequests ?? null, latency: locks.latency ?? null },
    ...loadToJson(load),
    disks: disks.map((disk) => ({
      uuid: disk.disk ?? null,
      name: names.of(disk.id) ?? null,
      image: disk.path,
      state: disk.state,
      limits: limitsToJson(disk.limits),
      vm: disk.guest === undefined ? null : { uuid: disk.guest.uuid, name: disk.guest.name },
      ...loadToJson(disk.load),
    })),
  };
}

function loadToJson({ reads, writes, underWay }: Load): JsonObject {
  return {
    reads: reads.requests ?? null,
    writes: writes.requests ?? null,
    readBytes: reads.bytes ?? null,
    writtenBytes: writes.bytes ?? null,
    readLatency: reads.latency ?? null,
    writeLatency: writes.latency ?? null,
    underWay: underWay ?? null,
  };
}
