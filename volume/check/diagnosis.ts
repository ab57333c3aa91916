/** The state of a comparison between the rows of a catalog and the files of an SR. */
import type { Image } from '../catalog/images.ts';
import type { Contents, StoredVolume } from './contents.ts';
import type { FoundFiles, ImageFile, ImageHeader, SeenImage } from './files.ts';
import type { Finding } from './findings.ts';

/** The input of a diagnosis. */
export interface Evidence {
  readonly contents: Contents;
  /**
   * The change count of the rows, if they are older than the files, for example from a backup. The files take
   * precedence then. Undefined if rows and files have the same age.
   */
  readonly restored: number | undefined;
  /** The keys of volumes whose rows are up to date in any case. */
  readonly current: ReadonlySet<string>;
  /** Images that a live or dead call was changing. The diagnosis skips them, because recovery handles them. */
  readonly pending: ReadonlySet<string>;
  readonly files: FoundFiles;
  /** Whether to remove volumes whose files are missing. */
  readonly removesLost: boolean;
}

/** An image file with a readable header. */
export interface GoodFile extends ImageFile {
  readonly seen: SeenImage & { readonly header: ImageHeader };
}

/** The state of a diagnosis: the corrected rows, and the findings so far. */
export class Diagnosis {
  readonly evidence: Evidence;
  readonly images: Map<string, Image>;
  readonly volumes: Map<string, StoredVolume>;
  readonly findings: Finding[] = [];
  readonly notes: string[] = [];
  /** Images without a row in the catalog. */
  readonly adopted = new Set<string>();
  /** The images of volumes that have other images now. */
  readonly replaced = new Set<string>();
  /** Images whose files must be adapted to the rows. */
  readonly toAdapt: Image[] = [];

  constructor(evidence: Evidence) {
    this.evidence = evidence;
    this.images = new Map(evidence.contents.images);
    this.volumes = new Map(evidence.contents.volumes);
  }

  /** Finds the file of an image by its row. */
  fileOf({ uuid, format }: Pick<Image, 'uuid' | 'format'>): ImageFile | undefined {
    return this.evidence.files.images.get(`${uuid}.${format}`);
  }

  /** Finds the file of an image by its uuid, in any format. */
  fileOfUuid(uuid: string): ImageFile | undefined {
    const row = this.images.get(uuid);
    const own = row === undefined ? undefined : this.fileOf(row);
    return own ?? this.evidence.files.images.values().find((file) => file.uuid === uuid);
  }

  /** Whether the rows are older than the files. */
  get isRestored(): boolean {
    return this.evidence.restored !== undefined;
  }

  /** Whether a live or dead call was changing an image. */
  isPending(uuid: string): boolean {
    return this.evidence.pending.has(uuid);
  }

  /** Groups the images by parent. */
  children(): ReadonlyMap<string | undefined, readonly Image[]> {
    return Map.groupBy(this.images.values(), ({ parent }) => parent);
  }

  /** Groups the volumes by image. */
  users(): ReadonlyMap<string, readonly StoredVolume[]> {
    return Map.groupBy(this.volumes.values(), ({ image }) => image);
  }

  /** Lists an image and its ancestors, as far as they have rows. Ends if an image is its own ancestor. */
  chain(uuid: string): readonly string[] {
    const found = new Set<string>();
    for (let next: string | undefined = uuid; next !== undefined && !found.has(next);) {
      found.add(next);
      next = this.images.get(next)?.parent;
    }
    return [...found];
  }

  find(finding: Finding): void {
    this.findings.push(finding);
  }
}

/** Whether an image file has a readable header. */
export function isGood(file: ImageFile | undefined): file is GoodFile {
  return file?.seen !== undefined && 'virtualSize' in file.seen.header;
}
