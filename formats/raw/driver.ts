/** Raw images are files with exactly the bytes of the disk. They are sparse, unless they are preallocated. */
import {
  closeSync,
  constants,
  fstatSync,
  fsyncSync,
  ftruncateSync,
  openSync,
  rmSync,
  statSync,
} from 'node:fs';
import { posix } from '../../src/posix/index.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import type { FormatDriver } from '../driver/index.ts';
import { truncated } from '../driver/truncated.ts';
import { eachStoredPart, mapImage } from '../tools/allocation-map.ts';
import { isPreallocated, preallocate } from './preallocation.ts';

/** Bytes of a guest's sector. */
const sector = 512;
/** The length that the file had when it was last frozen. Images never shrink. */
const lengthAttribute = 'user.gfs2-sr.length';

/** Raw images. They have no header, because their content belongs to the guest. */
export const rawFormat: FormatDriver = {
  granularity: BigInt(sector),
  maximum: 16n << 40n,
  parents: [],
  child: 'qcow2',
  isSharable: true,
  isKnownToQemu: true,
  // A loop device keeps the file open.
  staysOpen: true,
  changesParent: false,

  findMissingTool: () => undefined,

  create(file, bytes) {
    const fd = openSync(file, 'wx', 0o600);
    try {
      ftruncateSync(fd, Number(bytes));
      fsyncSync(fd);
    } catch (error) {
      rmSync(file, { force: true });
      throw error;
    } finally {
      closeSync(fd);
    }
  },

  async grow(file, bytes) {
    const fd = openSync(file, constants.O_RDWR | constants.O_NOFOLLOW);
    try {
      const { size } = fstatSync(fd, { bigint: true });
      if (size >= bytes) return;
      if (isPreallocated(file)) await preallocate(file, Number(size), Number(bytes));
      ftruncateSync(fd, Number(bytes));
      fsyncSync(fd);
    } finally {
      closeSync(fd);
    }
  },

  checkLength(file, bytes) {
    if (bytes % sector === 0) return;
    throw new PluginError(
      'NotAnImage',
      `${file} has ${bytes} bytes, which is no multiple of ${sector}. It is truncated, or no raw disk image.`,
    );
  },

  requireWhole(file) {
    withLengths(file, (_, length, noted) => {
      if (length < noted) throw truncated(file, length, noted);
    });
  },

  noteSize(file, bytes) {
    withLengths(file, (fd, length, noted) => {
      const size = Number(bytes ?? length);
      if (size > noted) posix().setXattr(fd, lengthAttribute, String(size));
    });
  },

  readHeader: (file) => ({ size: statSync(file, { bigint: true }).size, backing: undefined }),

  isEmpty: () => false,

  eachHeld: (file, take) => mapImage(optionsOf(file), file, statSync(file).size, take),

  eachStored: (file, take, signal) =>
    eachStoredPart(optionsOf(file), file, statSync(file).size, take, signal),

  canReplace: () => false,
};

function optionsOf(filename: string): Readonly<Record<string, unknown>> {
  return { driver: 'raw', file: { driver: 'file', filename } };
}

function withLengths(file: string, use: (fd: number, length: number, noted: number) => void): void {
  const fd = openSync(file, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  try {
    const noted = posix().getXattr(fd, lengthAttribute);
    use(fd, fstatSync(fd).size, (typeof noted === 'string' && Number(noted)) || 0);
  } finally {
    closeSync(fd);
  }
}
