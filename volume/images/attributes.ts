/**
 * Extended attributes of image files. They tell a repair to which volume an image belongs, if the catalog is damaged.
 * Nothing else needs them, so filesystems without extended attributes work, too.
 */
import { closeSync, constants, openSync } from 'node:fs';
import { posix } from '../../src/posix/index.ts';
import type { OwningVolume, VolumeAttribute } from '../catalog/volume-attribute.ts';

const attribute = 'user.gfs2-sr.volume';
/**
 * Written when another image is merged into this one. It has the uuid of this image, because the file may be renamed
 * later, and the change count of the catalog.
 */
const mergedAttribute = 'user.gfs2-sr.merged';
/** Says that the file stores no zeros. It repeats the attribute above, so that the merge of an earlier version makes it invalid. */
const thinAttribute = 'user.gfs2-sr.thin';
/**
 * The maximum bytes of a name, and the maximum number of keys. Some filesystems have only 4 KiB for all attributes of
 * a file.
 */
const maxNameBytes = 200;
const maxKeys = 64;

/** Records the volume of an image in its file. */
export function writeVolumeAttribute(file: string, value: VolumeAttribute): void {
  setAttribute(file, attribute, typeof value === 'string' ? value : formatVolume(value));
}

/**
 * Records that another image is merged into an image. Older rows of volumes do not match its content any more.
 *
 * @param changes the change count of the catalog.
 */
export function writeMergedAttribute(file: string, uuid: string, changes: number): void {
  const wasThin = isKnownThin(file);
  setAttribute(file, mergedAttribute, `${uuid} ${changes}`);
  if (wasThin) noteThin(file);
}

/** Whether a host has examined an image for stored zeros. */
export function isKnownThin(file: string): boolean {
  return withFile(file, (fd) => posix().getXattr(fd, thinAttribute) === lastMerge(fd));
}

export function noteThin(file: string): void {
  withFile(file, (fd) => posix().setXattr(fd, thinAttribute, lastMerge(fd)));
}

function lastMerge(fd: number): string {
  const text = posix().getXattr(fd, mergedAttribute);
  return typeof text === 'string' ? text : 'none';
}

/** Reads this change count from an open image. Undefined if the attribute belongs to another uuid. */
export function readMergedAttribute(fd: number, uuid: string): number | undefined {
  const text = posix().getXattr(fd, mergedAttribute);
  const [, noted, changes] = /^(\S+) (\d+)$/.exec(String(text)) ?? [];
  return noted === uuid ? Number(changes) : undefined;
}

function setAttribute(file: string, name: string, text: string): void {
  withFile(file, (fd) => posix().setXattr(fd, name, text));
}

/** Runs an action on the descriptor of an image's file. */
export function withFile<T>(file: string, use: (fd: number) => T): T {
  const fd = openSync(file, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  try {
    return use(fd);
  } finally {
    closeSync(fd);
  }
}

/** Reads the volume attribute of an open image. Undefined if it is missing or unknown. */
export function readVolumeAttribute(fd: number): VolumeAttribute | undefined {
  const text = posix().getXattr(fd, attribute);
  if (typeof text !== 'string') return undefined;
  if (text === 'none' || text === 'merging') return text;
  const [, kind, keys = '', name = ''] =
    /^([wrs]) ([0-9a-f-]{36}(?:,[0-9a-f-]{36})*) (.*)$/s.exec(text) ?? [];
  const [key = '', ...others] = keys.split(',');
  return kind === undefined
    ? undefined
    : { key, name, readWrite: kind !== 'r', sharable: kind === 's', others };
}

function formatVolume({ key, name, readWrite, sharable, others = [] }: OwningVolume): string {
  let short = name;
  while (Buffer.byteLength(short) > maxNameBytes) short = [...short].slice(0, -1).join('');
  const keys = [key, ...others].slice(0, maxKeys).join(',');
  return `${sharable ? 's' : readWrite ? 'w' : 'r'} ${keys} ${short}`;
}
