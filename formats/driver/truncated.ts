import { PluginError } from '../../src/smapi/errors.ts';

/** `ImageDamaged` for a file that has lost its end. */
export function truncated(file: string, length: number, needed: number): PluginError {
  return new PluginError(
    'ImageDamaged',
    `The image ${file} is truncated: it has ${length} bytes, and needs at least ${needed}; restore it from a backup.`,
  );
}
