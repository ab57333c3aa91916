/**
 * Reads the metadata of VHD images; see the "Virtual Hard Disk Image Format Specification" of Microsoft. Integers are big-endian.
 *
 * The footer is at the end of the file, with a copy at its start. Tools prefer the one at the end if it is valid. After a crash, data of a
 * guest may be there, and it could look like a footer. So both footers must belong to the same image.
 */
import { closeSync, constants, fstatSync, openSync, readSync, writeSync } from 'node:fs';
import { PluginError } from '../../src/smapi/errors.ts';
import type { Backing, HeldPart } from '../driver/index.ts';

/** Bytes of a block. Images allocate whole blocks, and sizes of disks are multiples of it. */
export const vhdBlockSize = 2n << 20n;

const footerLength = 512;
const footerCookie = 'conectix';
/** vhd-util marks an image by this cookie while a journal is in use. */
const poisonCookie = 'v_poison';
const headerCookie = 'cxsparse';
const headerLength = 1024;
const fixedType = 2;
const dynamicType = 3;
const differencingType = 4;
const unusedBlock = 0xffffffff;

/** Platforms whose parent locators vhd-util and tapdisk follow, by their codes. */
const macx = 0x4d616358;
const w2ku = 0x57326b75;
const w2ru = 0x57327275;

/** The metadata of an image. */
export interface VhdHeader {
  /** The uuid by which children identify the image, in hexadecimal digits. */
  readonly uuid: string;
  /** Bytes of the disk. */
  readonly size: bigint;
  /** The parent's format is `raw` if the image has no uuid for it. Tools decide in the same way. */
  readonly backing: Backing | undefined;
  /** Bytes to which the disk can grow. The table of blocks limits them. */
  readonly maximum: bigint;
  /** The position of the table of blocks, in bytes. */
  readonly tableOffset: bigint;
  /** Whether both footers have the same size. They differ after a crash of tapdisk or of a resize. */
  readonly hasMatchingFooters: boolean;
  /** All names of the parent in the file: paths of this host, or of Windows. */
  readonly parentNames: readonly string[];
  /** The uuid that the parent had when this image was made. Undefined for a raw parent. */
  readonly parentUuid: string | undefined;
  /** Whether an SR of sm has marked the image as hidden: it belongs to no disk, and only children use it. */
  readonly isHidden: boolean;
  /** The program that made the image: `tap` is blktap. */
  readonly maker: string;
}

interface Footer {
  readonly type: number;
  readonly dataOffset: bigint;
  readonly size: bigint;
  readonly uuid: string;
  readonly isHidden: boolean;
  readonly maker: string;
  readonly isValid: boolean;
}

/**
 * Reads the metadata of a dynamic or differencing VHD image.
 *
 * @throws PluginError `ImageDamaged`, `ImageUnsupported`.
 */
export function readVhdHeader(file: string): VhdHeader {
  return withFile(file, (fd) => {
    const length = fstatSync(fd).size;
    const first = parseFooter(readAt(fd, 0, footerLength));
    // A VHD of a fixed size has data at its start, and its only footer at the end.
    if (
      first === undefined &&
      parseFooter(readAt(fd, Math.max(0, length - footerLength), footerLength))?.type === fixedType
    ) {
      throw unsupported(file, 'is a VHD of a fixed size');
    }
    if (first === undefined) {
      throw new PluginError(
        'ImageDamaged',
        `The image ${file} has no VHD footer at its start. If it is in another format, name that; otherwise restore it from a backup.`,
      );
    }
    if (!first.isValid) throw damaged(file, 'has a VHD footer with a wrong checksum at its start');
    if (first.type !== dynamicType && first.type !== differencingType) {
      throw unsupported(file, 'is a VHD of a fixed size');
    }
    if (first.dataOffset !== BigInt(footerLength))
      throw unsupported(file, 'does not have its header directly after its footer');
    // Early versions of Virtual PC wrote a footer of 511 bytes, which tools still accept.
    const last = [footerLength, footerLength - 1].flatMap((bytes) => {
      if (length < headerLength + 2 * footerLength) return [];
      return parseFooter(readAt(fd, length - bytes, bytes)) ?? [];
    });
    if (last.some((footer) => !isOfOneImage(footer, first))) {
      throw damaged(file, 'has the footer of another VHD at its end');
    }
    const end = last.find(({ isValid }) => isValid);
    const { size } = end ?? first;
    const header = readAt(fd, footerLength, headerLength);
    if (
      header.length < headerLength ||
      header.toString('latin1', 0, 8) !== headerCookie ||
      header.readUInt32BE(36) !== sumOf(header, 36)
    ) {
      throw damaged(file, 'has no VHD header');
    }
    if (BigInt(header.readUInt32BE(32)) !== vhdBlockSize)
      throw unsupported(file, 'has blocks of another size than 2 MiB');
    const maximum = BigInt(header.readUInt32BE(28)) * vhdBlockSize;
    if (size > maximum) throw damaged(file, 'has a table of blocks that is too small for its size');
    const names = first.type === differencingType ? readParentNames(file, fd, header) : [];
    const uuid = header.subarray(40, 56);
    const parentUuid = uuid.some((byte) => byte !== 0) ? uuid.toString('hex') : undefined;
    return {
      uuid: first.uuid,
      size,
      maximum,
      tableOffset: header.readBigUInt64BE(16),
      backing:
        names.length > 0 ? { name: names.join(' or '), format: parentUuid ? 'vhd' : 'raw' } : undefined,
      parentNames: names,
      parentUuid,
      isHidden: (end ?? first).isHidden,
      maker: first.maker,
      hasMatchingFooters: end?.size === first.size,
    };
  });
}

/**
 * Gives an image the uuid of its parent. So all images of a tree have the same uuid, and one file can replace another without a change to
 * the children. Not durable yet.
 *
 * @param fd a new image with a parent, which no other process uses.
 */
export function takeUuidOfParent(fd: number): void {
  const parent = readAt(fd, footerLength, headerLength).subarray(40, 56);
  for (const position of [0, fstatSync(fd).size - footerLength]) {
    const footer = readAt(fd, position, footerLength);
    parent.copy(footer, 68);
    footer.writeUInt32BE(sumOf(footer, 64), 64);
    writeSync(fd, footer, 0, footerLength, position);
  }
}

/** A block that an image stores. */
export interface VhdBlock {
  /** Its number on the disk. */
  readonly index: number;
  /** The position of its data in the file, in bytes. The sector before has the bitmap of its sectors. */
  readonly place: number;
}

/** Lists the blocks that an image stores, in the order of the disk. All others read as its parent, or as zeros. */
export function listBlocks(file: string): readonly VhdBlock[] {
  const { size, tableOffset } = readVhdHeader(file);
  const count = Number((size + vhdBlockSize - 1n) / vhdBlockSize);
  const table = withFile(file, (fd) => readAt(fd, Number(tableOffset), count * 4));
  if (table.length < count * 4) throw damaged(file, 'ends within its table of blocks');
  const blocks: VhdBlock[] = [];
  for (let index = 0; index < count; index++) {
    const entry = table.readUInt32BE(index * 4);
    if (entry !== unusedBlock) blocks.push({ index, place: (entry + 1) * 512 });
  }
  return blocks;
}

/**
 * Lists the parts of a disk that an image may store itself, in blocks of 2 MiB. All others read as its parent, or as zeros.
 */
export function listHeldParts(file: string): readonly HeldPart[] {
  const length = Number(vhdBlockSize);
  return listBlocks(file).map(({ index }) => ({ start: index * length, length, isData: true }));
}

function parseFooter(bytes: Buffer): Footer | undefined {
  const cookie = bytes.toString('latin1', 0, 8);
  if (bytes.length < footerLength - 1) return undefined;
  if (cookie !== footerCookie && cookie !== poisonCookie) return undefined;
  return {
    dataOffset: bytes.readBigUInt64BE(16),
    size: bytes.readBigUInt64BE(48),
    type: bytes.readUInt32BE(60),
    uuid: bytes.toString('hex', 68, 84),
    isHidden: bytes[85] !== 0,
    maker: bytes.toString('latin1', 28, 32).replace(/[\0 ]+$/, ''),
    isValid: cookie === footerCookie && bytes.readUInt32BE(64) === sumOf(bytes, 64),
  };
}

function isOfOneImage(one: Footer, other: Footer): boolean {
  return one.uuid === other.uuid && one.type === other.type && one.dataOffset === other.dataOffset;
}

/** The checksum of metadata: the complement of the sum of all bytes except the checksum itself, at `at`. */
function sumOf(bytes: Buffer, at: number): number {
  let sum = 0;
  for (const [index, byte] of bytes.entries()) if (index < at || index >= at + 4) sum += byte;
  return ~sum >>> 0;
}

/** Reads the names in all parent locators, because tools try one after the other. Safe images have the same name in all. */
function readParentNames(file: string, fd: number, header: Buffer): readonly string[] {
  const names = new Set<string>();
  for (let index = 0; index < 8; index++) {
    const at = 576 + index * 24;
    const code = header.readUInt32BE(at);
    if (code === 0) continue;
    const length = header.readUInt32BE(at + 8);
    if (length > 4096) throw damaged(file, 'names its parent by a path that is too long');
    names.add(decodeLocator(file, code, readAt(fd, Number(header.readBigUInt64BE(at + 16)), length)));
  }
  if (names.size === 0) throw damaged(file, 'has a parent, but does not name it');
  return [...names];
}

/** Decodes the name in a locator. Removes the `./` of a relative path. */
function decodeLocator(file: string, code: number, bytes: Buffer): string {
  switch (code) {
    case macx:
      return bytes.toString('utf8').replace(/^file:\/\/(\.\/)?/, '');
    case w2ku:
    case w2ru:
      return bytes.toString('utf16le').replace(/^\.\\/, '');
    default:
      throw damaged(file, 'names its parent in an unknown form');
  }
}

function withFile<T>(file: string, use: (fd: number) => T): T {
  const fd = openSync(file, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  try {
    return use(fd);
  } finally {
    closeSync(fd);
  }
}

function readAt(fd: number, position: number, length: number): Buffer {
  const buffer = Buffer.alloc(length);
  return buffer.subarray(0, readSync(fd, buffer, 0, length, position));
}

export function damaged(file: string, what: string): PluginError {
  return new PluginError('ImageDamaged', `The image ${file} ${what}; restore it from a backup.`);
}

function unsupported(file: string, what: string): PluginError {
  return new PluginError(
    'ImageUnsupported',
    `The image ${file} ${what}. Convert it into a new image (qemu-img convert -f vpc -O qcow2), and use that.`,
  );
}
