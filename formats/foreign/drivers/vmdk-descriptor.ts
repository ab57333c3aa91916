/** Parses and writes the text that lists the extents of a VMDK image; see "Virtual Disk Format 5.0" of VMware. */
import { isUtf8 } from 'node:buffer';
import { damaged, sector } from './bytes.ts';

/** Bytes. A disk of 2 TiB in extents of 2 GiB has a descriptor of 50 KiB. */
export const longestDescriptor = 1 << 20;

export interface ExtentLine {
  readonly access: string;
  readonly type: string;
  readonly name: string;
  /** Bytes of the disk. */
  readonly length: number;
  /** The position of a flat extent in its file, in bytes. */
  readonly offset: number;
}

export interface Descriptor {
  /** By their keys in lower case. */
  readonly values: ReadonlyMap<string, string>;
  readonly extents: readonly ExtentLine[];
  /** The first line that is neither a comment, a value nor an extent. */
  readonly invalidLine: string | undefined;
}

const extentLine = /^(RW|RDONLY|NOACCESS)\s+(\d+)\s+(\w+)(?:\s+"([^"]*)"(?:\s+(\d+))?)?\s*(?:#.*)?$/i;
const valueLine = /^([\w.:-]+)\s*=\s*(.*)$/;

/** Undefined if the bytes are no descriptor. */
export function parseDescriptor(bytes: Buffer): Descriptor | undefined {
  const [text = ''] = decode(bytes).split('\0', 1);
  const values = new Map<string, string>();
  const extents: ExtentLine[] = [];
  let invalidLine: string | undefined;
  for (const line of text.split(/[\r\n]+/).map((each) => each.trim())) {
    const [, access, sectors, type = '', name = '', start = 0] = extentLine.exec(line) ?? [];
    const [, key, value = ''] = valueLine.exec(line) ?? [];
    if (access !== undefined) {
      const [length, offset] = [Number(sectors) * sector, Number(start) * sector];
      extents.push({ access: access.toUpperCase(), type: type.toUpperCase(), name, length, offset });
    } else if (key !== undefined) values.set(key.toLowerCase(), value.replace(/^"(.*)"$/, '$1'));
    else if (line !== '' && !line.startsWith('#')) invalidLine ??= line;
  }
  const isDescriptor =
    /^\s*# Disk Descriptor ?File/i.test(text) || (values.has('createtype') && values.has('cid'));
  return isDescriptor ? { values, extents, invalidLine } : undefined;
}

/** @throws Error whose message is a part of a sentence, if a part of the disk could be missing from the list of extents. */
export function requireComplete({ values, extents, invalidLine }: Descriptor): void {
  if (invalidLine !== undefined) {
    throw damaged(`its descriptor has the invalid line ${JSON.stringify(invalidLine.slice(0, 80))}`);
  }
  if (extents.length === 0) throw damaged('its descriptor lists no extents');
  // The values of the disk's database follow the extents. A snapshot may have none, but its parent shows its size.
  const isSplit = /^(twoGb|2Gb)/i.test(values.get('createtype') ?? '');
  if (isSplit && !values.has('parentfilenamehint') && !values.keys().some((key) => key.startsWith('ddb.'))) {
    throw damaged('its descriptor is truncated');
  }
}

/** Editors on Windows add a byte order mark. VMware Workstation names its code page in the text. */
function decode(bytes: Buffer): string {
  if (bytes[0] === 0xff && bytes[1] === 0xfe) return new TextDecoder('utf-16le').decode(bytes);
  const stated = /^encoding\s*=\s*"([\w-]+)"/m.exec(bytes.toString('latin1'))?.[1];
  try {
    return new TextDecoder(isUtf8(bytes) ? 'utf-8' : stated).decode(bytes);
  } catch {
    // The encoding is unknown. A name that it spoils is reported as missing.
    return bytes.toString('utf8');
  }
}

/** Writes a descriptor for QEMU. It names no parent, and its ids fit to any other descriptor of this function. */
export function formatDescriptor(extents: readonly Omit<ExtentLine, 'access'>[]): string {
  const lines = extents.map(
    ({ type, name, length, offset }) =>
      `RW ${length / sector} ${type} "${name}"${type === 'FLAT' ? ` ${offset / sector}` : ''}`,
  );
  return ['version=1', 'CID=1', 'parentCID=1', 'createType="vmfs"', ...lines, ''].join('\n');
}
