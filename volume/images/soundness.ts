import { formatDriver, type Inherited } from '../../formats/index.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import type { Intent } from '../catalog/intents.ts';
import { imageFile } from '../layout/sr-folder.ts';

/**
 * Reads all tables of an image. No process may write to it.
 *
 * @returns the number of leaked clusters, which harm no data.
 * @throws PluginError `ImageDamaged`; as the driver's check.
 */
export async function requireSound(
  folder: string,
  image: Intent,
  inherit: Inherited,
  signal: AbortSignal,
): Promise<number> {
  const [file, driver] = [imageFile(folder, image), formatDriver(image.format)];
  driver.requireWhole(file, true);
  const { leaks = 0, corruptions = 0 } = (await driver.check?.(file, inherit, signal)) ?? {};
  if (corruptions === 0) return leaks;
  throw new PluginError(
    'ImageDamaged',
    `The image ${file} has ${corruptions} errors in its tables. Copy the data of its volumes, or restore it from a backup.`,
  );
}
