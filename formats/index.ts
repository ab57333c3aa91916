/** The formats of images. To add one, make a folder with its driver, and add a line here. */
import type { FormatDriver, HeldPart } from './driver/index.ts';
import { qcow2Format } from './qcow2/driver.ts';
import { rawFormat } from './raw/driver.ts';
import { vhdFormat } from './vhd/driver.ts';

export type { Backing, FormatDriver, HeldPart, ImageFaults, Inherited, StoredPart } from './driver/index.ts';

const drivers = { raw: rawFormat, qcow2: qcow2Format, vhd: vhdFormat } as const satisfies Readonly<
  Record<string, FormatDriver>
>;

/** The name of a format, which is also the extension of its files. */
export type ImageFormat = keyof typeof drivers;

/** All formats, the most common ones first. */
export const imageFormats = Object.keys(drivers) as readonly ImageFormat[];

/** The driver of a format. */
export function formatDriver(format: ImageFormat): FormatDriver {
  return drivers[format];
}

/**
 * Lists the parts of a disk that an image stores itself, sorted and without overlaps. A big disk may have millions of them, so call
 * the driver's eachHeld if you need no array.
 *
 * @throws as the driver's eachHeld.
 */
export async function listHeld(format: ImageFormat, file: string): Promise<readonly HeldPart[]> {
  const parts: HeldPart[] = [];
  await formatDriver(format).eachHeld(file, (part) => parts.push(part));
  return parts;
}

export function isImageFormat(name: unknown): name is ImageFormat {
  return imageFormats.some((format) => format === name);
}

/** The format of a new image on a parent of a format. */
export function childFormat(parent: ImageFormat): ImageFormat {
  return imageFormats.find((format) => format === drivers[parent].child) ?? parent;
}

/** The format of images that several hosts can write at once. */
export const sharableFormat = imageFormats.find((format) => drivers[format].isSharable) as ImageFormat;

/** The formats of fast and of thin disks. */
export const [fastFormat, thinFormat] = ['raw', 'qcow2'] as const satisfies readonly ImageFormat[];
