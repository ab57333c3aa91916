import { basename, extname } from 'node:path';
import { isUuid } from '../../../src/uuid.ts';
import type { ImageFormat } from '../../index.ts';

/** The formats that an import reads. */
export type SourceFormat = ImageFormat | 'fixed vhd' | 'vhdx' | 'vmdk';

/** A part of a disk that is in a file of its own (vmdk). */
export interface Extent {
  /** With resolved links. */
  readonly file: string;
  /** Whether the file has tables. Otherwise, it has the bytes of the disk from `offset`. */
  readonly isSparse: boolean;
  readonly offset: number;
  /** Bytes of the disk. */
  readonly length: number;
}

/** An image of another storage repository, or of another hypervisor. */
export interface ForeignImage {
  /** The name of its file without the extension, or of its logical volume without the prefix. In an SR, this is the uuid of its disk. */
  readonly name: string;
  /** The path of its file with resolved links, or of its logical volume. It is unique. */
  readonly file: string;
  readonly format: SourceFormat;
  /** Bytes of its disk. */
  readonly size: bigint;
  /** Bytes that the image takes on its storage. */
  readonly used: bigint;
  /** The file of its parent, which may be missing. */
  readonly parent: string | undefined;
  /** Whether the image is only a parent of others, and belongs to no disk. */
  readonly isHidden: boolean;
  /** For files: a text that changes with each write, taken before the image was read. See SourceStates. */
  readonly state?: string;
  /** The number of snapshots inside the image (qcow2). They are not imported. */
  readonly innerSnapshots?: number;
  /** The checked extents, in the order of the disk. */
  readonly extents?: readonly Extent[];
  /** Whether its name says raw, and its content another format. */
  readonly isNamedRaw?: boolean;
  /** How the image is read if its name and its content disagree, as the end of a sentence. */
  readonly note?: string;
}

/** All files of an image, without those of its parents. */
export function filesOf({ file, extents = [] }: Pick<ForeignImage, 'file' | 'extents'>): readonly string[] {
  return [...new Set([file, ...extents.map((extent) => extent.file)])];
}

/** A file or volume that cannot be imported. */
export interface UnknownImage {
  readonly name: string;
  /** The path of its file with resolved links, if it is a file. */
  readonly file?: string;
  /** As a part of a sentence. */
  readonly why: string;
}

/** The images in one place. */
export interface ForeignImages {
  readonly images: readonly ForeignImage[];
  readonly unknown: readonly UnknownImage[];
}

/** Names an image in a sentence: by the uuid of its disk, or by the path of its file. */
export function nameOfImage(file: string): string {
  const end = extname(file);
  const name = basename(file, end).replace(/^(VHD|LV|QCOW2)-/, '');
  return isUuid(name) ? name : file;
}
