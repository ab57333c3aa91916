import { formatDriver } from '../../formats/index.ts';
import type { Image } from '../catalog/images.ts';
import { imageFile } from '../layout/sr-folder.ts';
import { addPart, addPartOfSet, addSet, removePart } from './bitmap.ts';

/**
 * Adds the blocks in which images may differ from the content that they build on. Leaves out blocks that are zeros in both, because a
 * guest trims all its free space, week after week. The caller has checked the images, and no process may write to them.
 *
 * @param base the chain of that content, up to its root.
 * @throws PluginError `ToolMissing`, `ToolTooOld`, `ImageToolFailed`. The set is unusable then.
 */
export async function addChangedBlocks(
  changed: Uint8Array,
  folder: string,
  images: readonly Image[],
  base: readonly Image[],
): Promise<void> {
  let zeroed: Uint8Array | undefined;
  for (const image of images) {
    await formatDriver(image.format).eachHeld(imageFile(folder, image), (part) => {
      if (part.isData) return addPart(changed, part);
      zeroed ??= new Uint8Array(changed.length);
      addPart(zeroed, part);
    });
  }
  const open = zeroed;
  if (open === undefined) return;
  try {
    for (const image of base) {
      await formatDriver(image.format).eachHeld(imageFile(folder, image), (part) =>
        part.isData ? addPartOfSet(changed, open, part) : removePart(open, part),
      );
    }
  } catch {
    // Without the base, each of these blocks may have had data.
    addSet(changed, open);
  }
}
