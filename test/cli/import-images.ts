/** Makes the images of VMware and Hyper-V that qemu-img can read, but not write. */
import { readFileSync, writeFileSync } from 'node:fs';
import { checksumOf } from '../../formats/foreign/drivers/vhdx-header.ts';

const sector = 512;
const KiB = 1 << 10;

/** A descriptor as ESXi writes it. */
export function descriptor(
  extents: readonly string[],
  values: Readonly<Record<string, string>> = {},
): string {
  const all = { version: '1', CID: '0000000a', parentCID: 'ffffffff', createType: '"vmfs"', ...values };
  const lines = Object.entries(all).map(([key, value]) => `${key}=${value}`);
  return ['# Disk DescriptorFile', ...lines, '', ...extents, '', 'ddb.adapterType = "lsilogic"', ''].join(
    '\n',
  );
}

/** A `-delta.vmdk` of at most 2 MiB, whose sectors are each filled with one byte. */
export function deltaExtent(size: number, sectors: ReadonlyMap<number, number>): Buffer {
  const [directory, table, data] = [4, 5, 37];
  const bytes = Buffer.alloc((data + sectors.size) * sector);
  bytes.write('COWD');
  for (const [nth, value] of [1, 3, size / sector, 1, directory, 1].entries())
    bytes.writeUInt32LE(value, 4 + nth * 4);
  bytes.writeUInt32LE(table, directory * sector);
  for (const [nth, [number, byte]] of [...sectors].entries()) {
    bytes.writeUInt32LE(data + nth, table * sector + number * 4);
    bytes.fill(byte, (data + nth) * sector, (data + nth + 1) * sector);
  }
  return bytes;
}

/** A `-sesparse.vmdk` of at most 16 MiB, whose grains of 4 KiB are each filled with one byte. */
export function seSparseExtent(size: number, grains: ReadonlyMap<number, number>): Buffer {
  const [directory, table, data] = [2, 8, 72];
  const bytes = Buffer.alloc(data * sector + grains.size * 4 * KiB);
  const fields = {
    0: 0xcafebabe,
    8: 0x200000001,
    16: size / sector,
    24: 8,
    32: 64,
    80: 1,
    128: directory,
    136: 1,
    144: table,
    192: data,
    512: 0xcafecafe,
  };
  for (const [at, value] of Object.entries(fields)) bytes.writeBigUInt64LE(BigInt(value), Number(at));
  bytes.writeBigUInt64LE(1n << 60n, directory * sector);
  for (const [nth, [number, byte]] of [...grains].entries()) {
    const entry = byte === 0 ? 2n << 60n : (3n << 60n) | (BigInt(nth) << 48n);
    bytes.writeBigUInt64LE(entry, table * sector + number * 8);
    bytes.fill(byte, data * sector + nth * 4 * KiB, data * sector + (nth + 1) * 4 * KiB);
  }
  return bytes;
}

/** Moves the position of a stream's directory into a footer, as the exports of VMware have it. */
export function withFooter(stream: Buffer): Buffer {
  const marker = Buffer.alloc(sector);
  marker.writeUInt32LE(3, 12);
  const padding = Buffer.alloc(-stream.length & (sector - 1));
  const bytes = Buffer.concat([stream, padding, marker, stream.subarray(0, sector), Buffer.alloc(sector)]);
  return bytes.fill(0xff, 56, 64);
}

/** Changes the bytes of a file. */
export function patch(file: string, change: (bytes: Buffer) => unknown): void {
  const bytes = readFileSync(file);
  change(bytes);
  writeFileSync(file, bytes);
}

/** The position of the metadata in a VHDX of qemu-img. Its items follow their table in a fixed order. */
function metadataOf(vhdx: Buffer): { readonly table: number; readonly itemAt: (nth: number) => number } {
  const table = vhdx.indexOf('metadata');
  return { table, itemAt: (nth) => table + vhdx.readUInt32LE(table + 32 + nth * 32 + 16) };
}

export function setLargeSectors(vhdx: Buffer): void {
  vhdx.writeUInt32LE(4096, metadataOf(vhdx).itemAt(3));
}

export function setParent(vhdx: Buffer, name: string): void {
  const { table, itemAt } = metadataOf(vhdx);
  vhdx.writeUInt32LE(2, itemAt(0) + 4);
  const count = vhdx.readUInt16LE(table + 10);
  const [entry, locator] = [table + 32 + count * 32, table + 128 * KiB];
  vhdx.writeUInt16LE(count + 1, table + 10);
  vhdx.write('2d5fd3a80bb34d45abf7d3d84834ab0c', entry, 'hex');
  vhdx.writeUInt32LE(locator - table, entry + 16);
  vhdx.writeUInt32LE(KiB, entry + 20);
  vhdx.writeUInt16LE(1, locator + 18);
  for (const [nth, text] of ['absolute_win32_path', name].entries()) {
    const at = 100 + nth * 100;
    vhdx.writeUInt32LE(at, locator + 20 + nth * 4);
    vhdx.writeUInt16LE(vhdx.write(text, locator + at, 'utf16le'), locator + 28 + nth * 2);
  }
}

export function addLogEntry(vhdx: Buffer): void {
  for (const start of [64 * KiB, 128 * KiB]) {
    const header = vhdx.subarray(start, start + 4 * KiB).fill(7, 48, 64);
    header.writeUInt32LE(checksumOf(header), 4);
    const log = Number(header.readBigUInt64LE(72));
    vhdx.fill(7, log + 32, log + 48).write('loge', log);
  }
}
