import type { CopySource } from '../../tools/data-size.ts';
import type { ForeignImage, SourceFormat } from './image.ts';
import type { BlockNode } from './nodes.ts';

/** A file in the folder that the user has named. */
export interface SourceFile {
  /** With unresolved links. */
  readonly path: string;
  /** With resolved links. */
  readonly file: string;
  /** The folder that the user has named, with resolved links. */
  readonly folder: string;
}

/** The header of an image. */
export interface Description extends Pick<ForeignImage, 'size' | 'extents' | 'innerSnapshots'> {
  readonly isHidden?: boolean;
  /** A missing parent has no format. */
  readonly parent?: { readonly file: string; readonly format: SourceFormat | undefined } | undefined;
}

/** The paths that a header names. They are not checked, so they must not be opened. */
export interface NamedFiles {
  readonly extents: readonly string[];
  /** The places where the parent may be. */
  readonly parents: readonly string[];
}

/** An image as QEMU's tools open it: `whole` with its parents, and `alone` without them. */
export interface OpenImage extends Disposable {
  readonly file: string;
  readonly whole: BlockNode;
  readonly alone: BlockNode;
  /** Whether the image stores smaller units than its copy does. The copy fills its units with data of the parent. */
  readonly hasSmallUnits?: boolean;
}

/** An image and its ancestors, up to the root. */
export type Chain = readonly [ForeignImage, ...ForeignImage[]];

/** Reads one format of images for an import. It never writes to them. */
export interface SourceDriver {
  /** @throws Error whose message says why the image cannot be imported, and what to do. */
  describe(source: SourceFile): Description;
  /** Also answers for an image that `describe` refuses, so that its other files do not count as disks of their own. */
  listNamed?(file: string): NamedFiles;
  /** Whether the image stores nothing itself. */
  isEmpty?(file: string): boolean;
  /** @throws PluginError `ImageDamaged`, for example for a truncated file. */
  open(chain: Chain): Promise<OpenImage>;
  /** The data that a copy of the image would have, without its parents. */
  copySource(image: ForeignImage): CopySource;
}
