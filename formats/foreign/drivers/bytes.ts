/** Reads parts of image files. */
import { closeSync, constants, openSync, readSync } from 'node:fs';

export const sector = 512;

/** The result is shorter than `length` at the end of the file. */
export function readAt(file: string, position: number, length: number): Buffer {
  using opened = openToRead(file);
  return opened.read(position, length);
}

export interface OpenFile extends Disposable {
  /** A path by which other processes can open the same file. */
  readonly path: string;
  /** As readAt. */
  read(position: number, length: number): Buffer;
}

export function openToRead(file: string): OpenFile {
  const fd = openSync(file, constants.O_RDONLY | constants.O_NONBLOCK);
  return {
    path: pathOfFd(fd),
    read(position, length) {
      const buffer = Buffer.alloc(length);
      // A damaged header can name any position.
      if (!Number.isSafeInteger(position + length) || position < 0) return buffer.subarray(0, 0);
      return buffer.subarray(0, readSync(fd, buffer, 0, length, position));
    },
    [Symbol.dispose]: () => closeSync(fd),
  };
}

export function pathOfFd(fd: number): string {
  return `/proc/${process.pid}/fd/${fd}`;
}

/** Reads an unsigned little-endian integer of 64 bits. */
export function read64(bytes: Buffer, at: number): number {
  return Number(bytes.readBigUInt64LE(at));
}

/** @param what the subject and the fault, such as `it has no valid header`. */
export function damaged(what: string): Error {
  return new Error(`${what}. Copy it again from its origin, or restore it from a backup`);
}

/** A partition table counts in sectors, so a copy with the same bytes would be useless to the guest. */
export function wrongSectors(bytes: number): Error {
  return new Error(
    `it has logical sectors of ${bytes} bytes, and its guest would find no partitions on sectors of ${sector}. Copy its files to a new disk inside the guest`,
  );
}
