import { truncated } from '../../formats/driver/truncated.ts';
import { formatDriver } from '../../formats/index.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import type { Image } from '../catalog/images.ts';
import { imageFile, imageName } from '../layout/sr-folder.ts';

/**
 * Checks that the headers of a chain match the catalog. Each image must name its parent in the same folder and the
 * format of the parent. The root must name none. Call this before a tool opens the chain, because a manipulated
 * header could otherwise make the tool open any file.
 *
 * @param chain an image and all its ancestors, up to the root; see {@link listChain}.
 * @throws PluginError `ImageDamaged`, `ImageMissing`.
 */
export function checkChain(folder: string, chain: readonly Image[]): void {
  for (const [index, image] of chain.entries()) checkImage(folder, image, chain[index + 1]);
}

/**
 * Checks the header and the length of one image. This suffices before it gets a child, because its ancestors are not opened then.
 */
export function checkImage(folder: string, image: Image, parent: Image | undefined): void {
  const file = imageFile(folder, image);
  const expected = parent === undefined ? undefined : { name: imageName(parent), format: parent.format };
  let found: { readonly name: string; readonly format: string | undefined } | undefined;
  try {
    const driver = formatDriver(image.format);
    const { backing, size } = driver.readHeader(file);
    found = backing;
    driver.requireWhole(file);
    if (driver.noteSize !== undefined && size < image.virtualSize)
      throw truncated(file, Number(size), Number(image.virtualSize));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    throw imageMissing(file);
  }
  if (found?.name === expected?.name && found?.format === expected?.format) return;
  const says =
    found === undefined
      ? 'no parent'
      : `the parent ${JSON.stringify(found.name.slice(0, 100))} (${found.format})`;
  throw new PluginError(
    'ImageDamaged',
    `The image ${file} names ${says}, and the catalog ${expected === undefined ? 'none' : `${expected.name} (${expected.format})`}; restore it from a backup.`,
  );
}

/** The error for an image without a file. */
export function imageMissing(file: string): PluginError {
  return new PluginError('ImageMissing', `The image ${file} is missing; restore it from a backup.`);
}
