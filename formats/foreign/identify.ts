/** Decides what a file in a folder is, from its name and its content. No I/O. */
import { basename, extname } from 'node:path';
import { isUuid } from '../../src/uuid.ts';
import { formatOfName } from '../chain/index.ts';
import type { SourceFormat } from './drivers/image.ts';
import type { Content } from './drivers/signature.ts';

/** The facts about a regular file or a block device. */
export interface FileFacts {
  readonly path: string;
  readonly isDevice: boolean;
  /** Bytes of a regular file. */
  readonly size: number;
  readonly content: Content | undefined;
}

export type Identity =
  | {
      readonly kind: 'image';
      readonly format: SourceFormat;
      /** Whether its name says raw. Then a guest may have written its header. */
      readonly isNamedRaw?: boolean;
      /** See ForeignImage. */
      readonly note?: string;
    }
  | {
      readonly kind: 'refused';
      readonly why: string;
      /** Whether only its size suggests a disk, as for an ISO image or a backup. */
      readonly isUnlikely?: boolean;
    }
  | { readonly kind: 'other' };

/** Files that SRs, VMware and Hyper-V keep beside disks: logs, changed blocks, settings and memory. */
const sideFiles =
  /\.(cbtlog|log|hlog|nvram|scoreboard|vmem|vmsd|vmsn|vmss|vmx|vmxf|vswp|mrt|rct|vmcx|vmgs|vmrs|vsv)$/i;
const diskNames =
  /\.(avhdx?|hdd|hds|img|ova|qcow2?|qed|raw|vdi|vhd[sx]?|vmdk|xva)(\.(bz2|gz|lz4|xz|zip|zst|7z))?$/i;
const flatExtents = /-(flat|f\d{3,}|rdmp?)\.vmdk$/i;
/** Any other file of this many bytes may be a disk, too. */
const smallestDisk = 1 << 20;

/** The advice for a raw disk that looks like something else. */
export const ifRaw = 'If it is a raw disk, name it UUID.raw, with a uuid from uuidgen';

/** Whether a name shows that a file is no disk. Such a file need not be read. */
export function isSideFile(path: string): boolean {
  return sideFiles.test(path);
}

export function isNamedAsDisk(path: string): boolean {
  return diskNames.test(path);
}

/** Whether raw disks commonly have such a name. */
export function mayBeRaw(path: string): boolean {
  return ['.raw', '.img', ''].includes(extname(path).toLowerCase());
}

export function identify(facts: FileFacts): Identity {
  const { path, content, isDevice } = facts;
  const named = formatOfName(path);
  const format = content !== undefined && 'format' in content ? content.format : undefined;
  if (isDevice && (format !== 'qcow2' || named === 'raw')) {
    return refused('it is a block device, and not one with a qcow2 image and name. Copy it into a file');
  }
  if (named === 'raw') return identifyRaw(facts);
  // The content of a flat extent belongs to the guest.
  if (flatExtents.test(path) && (format === undefined || facts.size > smallestDisk)) {
    return refused(
      'it is only the data of a vmdk disk. Copy its descriptor, a small .vmdk file, into the same folder',
    );
  }
  if (format !== undefined) return { kind: 'image', format };
  // The driver explains what is wrong with the header.
  if (named !== undefined && content === undefined) return { kind: 'image', format: named };
  return identifyUnreadable(facts);
}

function identifyRaw({ path, content }: FileFacts): Identity {
  if (content === undefined) return { kind: 'image', format: 'raw' };
  const format = 'format' in content ? content.format : undefined;
  // sm states the format of its disks by such names. A fixed VHD has the same data as a raw image.
  if (isUuid(basename(path, extname(path))) || format === 'fixed vhd') {
    return {
      kind: 'image',
      format: 'raw',
      note: `as a raw disk, although its content looks like ${content.name}`,
    };
  }
  if ('advice' in content) return refused(`it is ${content.name}. ${content.advice}. ${ifRaw}`);
  const note = `as ${content.name}, although its name says raw`;
  return { kind: 'image', format: content.format, isNamedRaw: true, note };
}

function identifyUnreadable({ path, size, content }: FileFacts): Identity {
  // VMware's record of changed blocks.
  if (/-ctk\.vmdk$/i.test(path)) return { kind: 'other' };
  const other = content !== undefined && 'advice' in content ? content : undefined;
  const isBig = size >= smallestDisk;
  const isLikely = other?.isDisk === true || isNamedAsDisk(path) || (isBig && extname(path) === '');
  if (!isLikely && !isBig) return { kind: 'other' };
  const why =
    other === undefined
      ? 'its content is in no known format. Copy it again if it is damaged. If it is a raw disk, rename it to .raw'
      : `it is ${other.name}. ${other.advice}, and move the original away`;
  return { kind: 'refused', why, isUnlikely: !isLikely };
}

function refused(why: string): Identity {
  return { kind: 'refused', why };
}
