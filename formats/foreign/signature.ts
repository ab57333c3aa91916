import { closeSync, openSync, readSync } from 'node:fs';

/** The format that the first bytes of a file suggest. Use it only to refuse a file, because a guest can write them. */
export function readSignature(file: string): 'qcow2' | 'vhd' | undefined {
  const fd = openSync(file, 'r');
  try {
    const bytes = Buffer.alloc(8);
    readSync(fd, bytes, 0, bytes.length, 0);
    const begin = bytes.toString('latin1');
    return begin.startsWith('QFI\xfb') ? 'qcow2' : begin === 'conectix' ? 'vhd' : undefined;
  } finally {
    closeSync(fd);
  }
}
