/**
 * Reads the superblock of gfs2 without mounting the filesystem.
 *
 * Format: the kernel's include/uapi/linux/gfs2_ondisk.h (struct gfs2_sb), big-endian.
 */

/** The offset of the superblock from the start of the LUN, in bytes. */
export const superblockOffset = 65536;
/** The number of bytes to read; a multiple of 4096. */
export const superblockLength = 4096;

const magic = 0x01161970;
const superblockType = 1;

/** The fields of a superblock. */
export interface Gfs2Superblock {
  /** The version of the format, such as 1801. */
  readonly format: number;
  /** Bytes. */
  readonly blockSize: number;
  /** `lock_dlm` for a cluster, `lock_nolock` for one host. */
  readonly lockProtocol: string;
  /** `<cluster>:<filesystem>`, or empty. */
  readonly lockTable: string;
  /** In the usual format with dashes. */
  readonly uuid: string;
}

/**
 * Decodes a superblock.
 *
 * @param block at least its first 272 bytes.
 * @returns undefined if there is no gfs2.
 */
export function decodeSuperblock(block: Uint8Array): Gfs2Superblock | undefined {
  if (block.length < 272) return undefined;
  const view = new DataView(block.buffer, block.byteOffset, block.byteLength);
  if (view.getUint32(0) !== magic || view.getUint32(4) !== superblockType) return undefined;
  const uuid = Buffer.from(block.subarray(256, 272)).toString('hex');
  return {
    format: view.getUint32(24),
    blockSize: view.getUint32(36),
    lockProtocol: text(block.subarray(96, 160)),
    lockTable: text(block.subarray(160, 224)),
    uuid: uuid.replace(/^(.{8})(.{4})(.{4})(.{4})(.{12})$/, '$1-$2-$3-$4-$5'),
  };
}

/**
 * The lock protocol of a filesystem that waits for its repair. No kernel knows it, so no host can mount the filesystem. fsck.gfs2 would
 * replace its own `fsck_dlm` before it has flushed its last writes.
 */
export const blockedProtocol = 'sr_fsck';

/** The offsets of the texts. Each has 64 bytes, including a NUL at the end. */
const offsets = { lockProtocol: 96, lockTable: 160 } as const;
const textLength = 64;

export type SuperblockText = keyof typeof offsets;

/**
 * Replaces a text in a superblock. The kernel reads the superblock only when it mounts, and never writes it. It has no checksum.
 *
 * @param block as for {@link decodeSuperblock}.
 * @returns a changed copy of `block`.
 */
export function withText(block: Uint8Array, field: SuperblockText, value: string): Uint8Array {
  const bytes = Buffer.from(value);
  if (decodeSuperblock(block) === undefined || bytes.length >= textLength) {
    throw new RangeError('not a superblock, or a text of too many bytes');
  }
  const changed = Buffer.from(block);
  changed.fill(0, offsets[field], offsets[field] + textLength);
  bytes.copy(changed, offsets[field]);
  return changed;
}

/** Splits a lock table into the cluster and the filesystem's name. The lockspace has the same name. */
export function splitLockTable(lockTable: string): { readonly cluster: string; readonly filesystem: string } {
  const colon = lockTable.indexOf(':');
  return colon === -1
    ? { cluster: lockTable, filesystem: '' }
    : { cluster: lockTable.slice(0, colon), filesystem: lockTable.slice(colon + 1) };
}

/** The filesystem's name in the lock table of an SR. */
export function filesystemName(uuid: string): string {
  return uuid.replaceAll('-', '').slice(0, 16);
}

/** The name of a new filesystem until SR.create has written its claim again. */
export const unfinishedFilesystem = 'unfinished';

function text(bytes: Uint8Array): string {
  const end = bytes.indexOf(0);
  return Buffer.from(end === -1 ? bytes : bytes.subarray(0, end)).toString('utf8');
}
