import { statSync } from 'node:fs';
import { readAt, sector } from './bytes.ts';

const fixedType = 2;

/** Reads the footer of a VHD of a fixed size. Undefined unless the footer is valid and describes exactly this file. */
export function readFixedFooter(file: string): { readonly size: number; readonly uuid: string } | undefined {
  // Early versions of Virtual PC wrote a footer of 511 bytes.
  const size = (Math.ceil(statSync(file).size / sector) - 1) * sector;
  const footer = readAt(file, size, sector);
  if (footer.length < sector - 1 || footer.toString('latin1', 0, 8) !== 'conectix') return undefined;
  const sum = footer.reduce((total, byte, at) => (at >= 64 && at < 68 ? total : total + byte), 0);
  const isValid = footer.readUInt32BE(64) === ~sum >>> 0 && footer.readUInt32BE(60) === fixedType;
  if (!isValid || footer.readBigUInt64BE(48) !== BigInt(size)) return undefined;
  return { size, uuid: footer.toString('hex', 68, 84) };
}
