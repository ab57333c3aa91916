/**
 * The interface of image formats. It hides the differences between them. Sizes are those of the disk, in bytes.
 *
 * Before a call, the caller locks the image against writers, and checks its parents.
 */
import type { PluginError } from '../../src/smapi/errors.ts';

/** The parent that an image's file names. */
export interface Backing {
  /** The name of its file, which must be in the folder of the image. */
  readonly name: string;
  /** Its format, if the file states it. */
  readonly format: string | undefined;
}

/** The header of an image. */
export interface ImageHeader {
  /** Bytes of the disk. */
  readonly size: bigint;
  readonly backing: Backing | undefined;
}

/** A part of a disk that an image stores itself, instead of reading it from its parent. */
export interface HeldPart {
  /** Bytes from the disk's start. */
  readonly start: number;
  /** Bytes. */
  readonly length: number;
  /** False if the part has only zeros. */
  readonly isData: boolean;
}

/** A part of an image's file that has a place for a part of the disk. */
export interface StoredPart {
  /** Bytes from the file's start. */
  readonly offset: number;
  /** Bytes. */
  readonly length: number;
  /** False if the disk never reads this part of the file, or if it is a hole. */
  readonly isData: boolean;
}

/** File descriptors that a tool inherits. They keep its images locked until it exits, even if this process dies first. */
export type Inherited = readonly number[];

/** Options for the merge of an image into its parent. */
export interface MergeOptions {
  readonly inherit: Inherited;
  /** Stops the merge. The data that is in the parent by then does no harm, because the child hides it. */
  readonly signal: AbortSignal;
  /** The limit in bytes a second. Undefined for no limit. Some tools ignore it. */
  readonly rate: number | undefined;
  /** Receives the progress, from 0 to 1. */
  readonly onProgress: (progress: number) => void;
  /** Whether to bypass the page cache. On gfs2, cached writes would delay the direct reads of a running disk. */
  readonly direct?: boolean;
  /** Whether a disk runs above the images. The merge then has the disk's priority, because its snapshots make the chain longer meanwhile. */
  readonly isBelowDisk?: boolean;
}

/** The result of a check of an image. */
export interface ImageFaults {
  /** Clusters that take storage, but that no table refers to. */
  readonly leaks: number;
  readonly corruptions: number;
}

/** The code for images of one format. */
export interface FormatDriver {
  /** Sizes are multiples of this. */
  readonly granularity: bigint;
  /** The size of the biggest disk. */
  readonly maximum: bigint;
  /** The formats that a parent can have. Empty if images of this format have no parents. */
  readonly parents: readonly string[];
  /** The format of a new child. */
  readonly child: string;
  /** Whether several hosts can write to one image at once. */
  readonly isSharable: boolean;
  /** Whether QEMU's tools read and write such images and their parents. */
  readonly isKnownToQemu: boolean;
  /**
   * Whether a running disk always keeps this image's file open. Then the lock is on that file. Otherwise, the disk may
   * switch to another file while it runs, so its lock needs a file of its own.
   */
  readonly staysOpen: boolean;

  /** Returns an error if this host lacks a tool for images of this format. */
  findMissingTool(): PluginError | undefined;
  /**
   * Makes an image that reads as zeros, or as its parent. Its content is durable, but its name is not durable yet. Removes the
   * file if it fails.
   */
  create(file: string, bytes: bigint, backing?: Backing): Promise<void> | void;
  /** Grows an image durably. Never shrinks it. */
  grow(file: string, bytes: bigint, inherit: Inherited): Promise<void> | void;
  /** Completes or undoes a change of the image that a crash interrupted. */
  recover?(file: string, inherit: Inherited): Promise<void>;
  /** @throws PluginError `NotAnImage` if no image of this format can have a file of this length. */
  checkLength?(file: string, bytes: number): void;
  /**
   * Checks that a file has not lost its end. Tools would read zeros there, without an error.
   *
   * @param isThorough whether to read all tables if necessary. Otherwise, a big image may lack a part of its last cluster.
   * @throws PluginError `ImageDamaged`; the filesystem's errors.
   */
  requireWhole(file: string, isThorough?: boolean): void;
  /** Records the size of a frozen image's disk for {@link requireWhole}. Absent if the image has its size in a header. */
  noteSize?(file: string, bytes?: bigint): void;
  /** @throws PluginError `ImageDamaged`; the filesystem's errors. */
  readHeader(file: string): ImageHeader;
  /** Whether an image stores nothing itself, so that it reads exactly as its parent. False if unknown. */
  isEmpty(file: string): boolean;
  /**
   * Lists the parts of the disk that the image stores itself, sorted and without overlaps. Does not open its parents. If this
   * throws, the list is incomplete.
   *
   * @throws PluginError `ToolMissing`, `ToolTooOld`, `ImageToolFailed`, `ImageDamaged`.
   */
  eachHeld(file: string, take: (part: HeldPart) => void): Promise<void> | void;
  /**
   * Lists the parts of the file that have a place for the disk's data. The image may be in use. Absent if its files cannot have holes.
   *
   * @throws as eachHeld.
   */
  eachStored?(file: string, take: (part: StoredPart) => void, signal?: AbortSignal): Promise<void>;
  /**
   * Estimates the bytes that the merge of a child frees, by a few reads. Both images have this format, and may be in use.
   *
   * @returns undefined if that is unknown.
   * @throws as readHeader.
   */
  estimateFreed?(child: string, parent: string): number | undefined;
  /** Changes the parent that the image names, or removes it. Reads no data of either image. */
  setBacking?(file: string, backing: Backing | undefined, inherit: Inherited): Promise<void>;
  /** Whether the parent of an image can change. */
  readonly changesParent: boolean;
  /** Whether the parent's file can replace the child's file without any change to the images that build on the child. */
  canReplace(parent: string, child: string): boolean;
  /**
   * Copies the data of an image into its parent, and grows the parent if necessary. Keeps the image. Not durable yet. A running disk may
   * read both images meanwhile.
   */
  mergeIntoParent?(child: string, parent: string, options: MergeOptions): Promise<void>;
  /** Checks the tables of an image. */
  check?(file: string, inherit: Inherited, signal: AbortSignal): Promise<ImageFaults>;
  /** Frees the leaked clusters that a killed merge leaves. */
  freeLeaks?(file: string, inherit: Inherited, signal?: AbortSignal): Promise<void>;
}
