import { fastFormat, sharableFormat } from '../../formats/index.ts';
import type { Handler } from '../../src/smapi/interface.ts';
import { getAttached } from '../attached/attached.ts';
import type { Image } from '../catalog/images.ts';
import type { CatalogReader } from '../catalog/locked.ts';
import { addVolume, type VolumeRow } from '../catalog/volumes.ts';
import { checkText, textLimits } from '../config/text.ts';
import { makesFastDisks } from '../filled/fast.ts';
import { ImageLocks } from '../images/lock.ts';
import { changeCatalog } from '../store/catalog.ts';
import { changeTree } from '../trees/tree-change.ts';
import { chooseKey, statNew } from '../volumes/new.ts';
import { roundSize } from '../volumes/size.ts';

/**
 * Volume.create: creates a volume of at least `size` bytes that reads as zeros. Its image only takes the space that
 * is written, unless the SR makes fast disks. It has the image format of the SR. A sharable volume is raw, because several hosts cannot write to
 * another format at once.
 *
 * @throws NamedError `Sr_not_attached`; PluginError `InvalidText`, `InvalidSize`, `VolumeTooBig`, `ToolMissing`;
 * NumberedError `NoSpace`; as changeCatalog.
 */
export const create: Handler<'Volume.create'> = async ({ dbg, sr, name, description, size, sharable }) => {
  const attached = getAttached(sr);
  checkText(name, "the volume's name", textLimits.name);
  checkText(description, "the volume's description", textLimits.description);
  using locks = new ImageLocks(attached);
  const rowOf = (database: CatalogReader, image: Image): VolumeRow => ({
    key: chooseKey(database, attached, name),
    name,
    description,
    readWrite: true,
    sharable,
    cbtEnabled: false,
    keys: {},
    image,
  });
  const thin = await changeCatalog(attached, async ({ database, imageFormat }) => {
    if (imageFormat === fastFormat && makesFastDisks(attached.path)) return undefined;
    const format = sharable ? sharableFormat : imageFormat;
    const virtualSize = roundSize(size, format);
    const image: Image = {
      uuid: crypto.randomUUID(),
      format,
      parent: undefined,
      virtualSize,
      physicalSize: 0n,
    };
    const row = rowOf(database, image);
    await changeTree(database, attached.path, locks, {
      call: 'create',
      what: `a volume of ${virtualSize} bytes`,
      makes: [image],
      freezes: [],
      drops: [],
      rows: () => addVolume(database, row),
    });
    return statNew(database, attached, row.key);
  });
  if (thin !== undefined) return thin;
  const { createFast } = await import('../filled/create-fast.ts');
  return await createFast(attached, locks, { dbg, size }, rowOf);
};
