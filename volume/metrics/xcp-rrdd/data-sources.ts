/**
 * The plugin protocol V2 of xcp-rrdd, which records xapi's statistics. See
 * doc/content/design/plugin-protocol-v2.md and the parser
 * ocaml/xcp-rrdd/lib/transport/base/rrd_protocol_v2.ml of xen-api.
 */
import { crc32 } from 'node:zlib';

/** A data source with its current value. */
export interface DataSource {
  /** Unique for each owner. */
  readonly name: string;
  /** The owner in xapi: `host`, `sr UUID` or `vm UUID`. */
  readonly owner: string;
  readonly description: string;
  readonly units: string;
  /** Undefined if the value is unknown. */
  readonly value: number | undefined;
  /** Whether xcp-rrdd records it by default. For others, users run `xe sr-data-source-record`. */
  readonly isDefault: boolean;
}

const header = 'DATASOURCES';
const valuesAt = header.length + 12;

/**
 * Formats data sources. All are gauges with calculated rates, because xcp-rrdd would take the first count of
 * a device, or a restarted count, for a rate.
 *
 * @param seconds the time of the values, since the epoch. xcp-rrdd ignores a time that it has already read.
 */
export function formatDataSources(sources: readonly DataSource[], seconds: number): Buffer {
  const metadata = Buffer.from(formatMetadata(sources));
  const values = Buffer.alloc(8 * (sources.length + 1));
  values.writeDoubleBE(seconds);
  // xcp-rrdd treats "not a number" as unknown.
  for (const [index, { value }] of sources.entries())
    values.writeDoubleBE(value ?? Number.NaN, 8 * (index + 1));
  const head = Buffer.alloc(valuesAt);
  head.write(header);
  head.writeUInt32BE(crc32(values), header.length);
  head.writeUInt32BE(crc32(metadata), header.length + 4);
  head.writeUInt32BE(sources.length, header.length + 8);
  const length = Buffer.alloc(4);
  length.writeUInt32BE(metadata.length);
  return Buffer.concat([head, values, length, metadata]);
}

/**
 * All attributes must be strings. Two owners may have data sources of the same name. Then the JSON object has
 * this key twice.
 */
function formatMetadata(sources: readonly DataSource[]): string {
  const entries = sources.map(({ name, owner, description, units, isDefault }) => {
    const attributes = {
      description,
      owner,
      value_type: 'float',
      type: 'gauge',
      default: String(isDefault),
      units,
      min: '0.0',
      max: 'inf',
    };
    return `${JSON.stringify(name)}:${JSON.stringify(attributes)}`;
  });
  return `{"datasources":{${entries.join(',')}}}`;
}
