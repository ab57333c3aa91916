import { PluginError } from '../../src/smapi/errors.ts';
import type { HeldPart, StoredPart } from '../driver/index.ts';
import { qemuImg } from './qemu-img.ts';

/** A part of a disk in the output of `qemu-img map`. */
export interface Extent {
  readonly start: number;
  readonly length: number;
  /** Whether the image stores the part itself. Otherwise, the part reads as zeros, or as the parent. */
  readonly present?: boolean;
  readonly data: boolean;
  /** The image that stores the part: 0 for the image itself, 1 for its parent, and so on. */
  readonly depth?: number;
  /** The position in the file of that image, in bytes. Undefined for compressed data. */
  readonly offset?: number;
}

/** Milliseconds to read an image's tables. */
export const readingLimit = 600_000;

/**
 * Lists the parts of a disk that an image stores itself, by `qemu-img map`. Big disks have millions of them, so they are not collected.
 *
 * @param image options of QEMU's blockdev-add, without a parent.
 * @param file for messages.
 * @param size bytes of the disk.
 * @param take receives each part. Discard all parts if this function throws.
 * @throws PluginError `ToolTooOld`, `ImageToolFailed` if qemu-img did not describe the whole disk; as qemuImg.
 */
export async function mapImage(
  image: Readonly<Record<string, unknown>>,
  file: string,
  size: number,
  take: (part: HeldPart) => void,
): Promise<void> {
  let isTold = true;
  await eachExtent(image, file, size, ({ start, length, present, data }) => {
    isTold &&= typeof present === 'boolean';
    if (present === true) take({ start, length, isData: data });
  });
  // QEMU before 6.1 does not distinguish stored zeros from parts that the image does not store.
  if (!isTold) {
    throw new PluginError(
      'ToolTooOld',
      'qemu-img on this host cannot list the data of an image. Update it to 6.1 or later.',
    );
  }
}

/**
 * Lists the parts of an image's file that have a place for the disk's data.
 *
 * @throws as eachExtent.
 */
export async function eachStoredPart(
  image: Readonly<Record<string, unknown>>,
  file: string,
  size: number,
  take: (part: StoredPart) => void,
  signal?: AbortSignal,
): Promise<void> {
  await eachExtent(
    image,
    file,
    size,
    ({ offset, length, data }) => {
      if (offset !== undefined) take({ offset, length, isData: data });
    },
    signal,
  );
}

/**
 * Lists all parts of a disk as `qemu-img map` describes them, including those that the image does not store.
 *
 * @throws PluginError `ImageToolFailed` if qemu-img did not describe the whole disk; as qemuImg.
 */
export async function eachExtent(
  image: Readonly<Record<string, unknown>>,
  file: string,
  size: number,
  take: (extent: Extent) => void,
  signal?: AbortSignal,
): Promise<void> {
  let rest = '';
  let end = 0;
  const takeLine = (line: string): void => {
    const object = line.replace(/^\s*\[?/, '').replace(/[\],\s]*$/, '');
    if (object === '') return;
    const extent = JSON.parse(object) as Extent;
    if (extent.start === end) end += extent.length;
    take(extent);
  };
  await qemuImg(['map', '--output=json', `json:${JSON.stringify(image)}`], file, {
    timeout: readingLimit,
    keepOutput: false,
    ...(signal === undefined ? {} : { signal }),
    onOutput(text) {
      const lines = (rest + text).split('\n');
      rest = lines.pop() ?? '';
      for (const line of lines) takeLine(line);
    },
  });
  takeLine(rest);
  // Callers would treat missing parts as unchanged.
  if (end < size) {
    throw new PluginError(
      'ImageToolFailed',
      `qemu-img described only ${end} of ${size} bytes of the image ${file}. Repeat the call.`,
    );
  }
}
