/** Recognizes files by their content. A guest can write the same bytes to a raw disk; see identify.ts. */
import { statSync } from 'node:fs';
import { formatOfName } from '../../chain/index.ts';
import { readAt, sector } from './bytes.ts';
import { readFixedFooter } from './fixed-footer.ts';
import type { SourceFormat } from './image.ts';
import { longestDescriptor, parseDescriptor } from './vmdk-descriptor.ts';
import { isSparseExtent } from './vmdk-sparse.ts';

/** A format that an import reads, or another container. */
export type Content = { readonly format: SourceFormat; readonly name: string } | OtherContainer;

export interface OtherContainer {
  /** With its article. */
  readonly name: string;
  /** How to get a disk that an import reads. */
  readonly advice: string;
  /** Whether it is a disk for certain. An archive can hold anything. */
  readonly isDisk: boolean;
}

function readable(format: SourceFormat): Content {
  return { format, name: `a ${format} image` };
}

function convertible(format: string): Content {
  const advice = `Convert it (qemu-img convert -f ${format} -O qcow2)`;
  return { name: `a ${format} image`, advice, isDisk: true };
}

function packed(name: string, tool: string): Content {
  return { name, advice: `Unpack it (${tool})`, isDisk: false };
}

/** The first match counts. LUKS is missing on purpose, because guests encrypt whole disks with it. */
const signatures: readonly (readonly [at: number, bytes: string, Content])[] = [
  [0, 'QFI\xfb\0\0\0\x01', convertible('qcow')],
  [0, 'QFI\xfb', readable('qcow2')],
  [0, 'conectix', readable('vhd')],
  [0, 'vhdxfile', readable('vhdx')],
  [0, 'QED\0', convertible('qed')],
  [64, '\x7f\x10\xda\xbe', convertible('vdi')],
  [0, 'WithoutFreeSpace', convertible('parallels')],
  [0, 'WithouFreSpacExt', convertible('parallels')],
  [0, 'Bochs Virtual HD Image', convertible('bochs')],
  [0, '#!/bin/sh\n#V2.0 Format', convertible('cloop')],
  [0, 'ova.xml\0', { name: 'an XVA export', advice: 'Import it with xe vm-import', isDisk: true }],
  [0, 'VMA\0', packed('a backup of Proxmox VE', 'vma extract')],
  [0, 'MSWIM\0', packed('a WIM archive', 'DISM on Windows')],
  [0, 'EVF\t\r\n', packed('an EWF image', 'ewfexport')],
  [257, 'ustar', packed('a tar or OVA archive', 'tar -xf')],
  [0, 'PK\x03\x04', packed('a zip archive', 'unzip')],
  [0, '7z\xbc\xaf\x27\x1c', packed('a 7z archive', '7z x')],
  [0, 'Rar!\x1a\x07', packed('a RAR archive', 'unrar x')],
  [0, '\x1f\x8b\x08', packed('a gzip file', 'gunzip')],
  [0, '\xfd7zXZ\0', packed('an xz file', 'unxz')],
  [0, '\x28\xb5\x2f\xfd', packed('a zstd file', 'unzstd')],
  [4, '1AY&SY', packed('a bzip2 file', 'bunzip2')],
  [0, '\x04\x22\x4d\x18', packed('an lz4 file', 'unlz4')],
  [0, '\x89LZO\0', packed('an lzop file', 'lzop -d')],
];

/** @param file a regular file or a block device. */
export function readContent(file: string): Content | undefined {
  const start = readAt(file, 0, sector);
  const match = signatures.find(([at, bytes]) => start.toString('latin1', at, at + bytes.length) === bytes);
  // The guest writes the start of a fixed VHD, and the end of other images. If both match, the name decides.
  const isAsNamed = match !== undefined && 'format' in match[2] && match[2].format === formatOfName(file);
  if (!isAsNamed && readFixedFooter(file) !== undefined) return readable('fixed vhd');
  if (match !== undefined) return match[2];
  const { size } = statSync(file);
  if (isSparseExtent(start)) return readable('vmdk');
  if (size <= longestDescriptor && parseDescriptor(readAt(file, 0, size))) return readable('vmdk');
  const isDmg = readAt(file, size - sector, 8).toString('latin1') === 'koly\0\0\0\x04';
  return isDmg ? convertible('dmg') : undefined;
}
