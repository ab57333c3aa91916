import type { Handler, Volume } from '../../src/smapi/interface.ts';
import { type AttachedSr, getAttached } from '../attached/attached.ts';
import { makesFastDisks } from '../filled/fast.ts';
import {
  addFilledVolume,
  type ImagePlan,
  makeFilledImage,
  requireKnownToQemu,
} from '../filled/filled-image.ts';
import { describeVolume } from '../images/in-use.ts';
import { ImageLocks } from '../images/lock.ts';
import { readCatalog } from '../store/catalog.ts';
import { type Progress, runAsTask } from '../tasks/run.ts';
import { stopAt } from '../trees/fault-points.ts';
import { getVolume } from '../volumes/base.ts';
import { inheritedKeys, newVolume, statNew } from '../volumes/new.ts';
import { lockContent } from '../volumes/source.ts';

/**
 * Volume.copy: copies the present content of a volume to a new volume in the same or another attached SR. The new
 * volume has images of its own. Meanwhile, the source can be read, but not written.
 *
 * The copy is a task. A cancelled copy leaves no files.
 *
 * @throws NamedError `Sr_not_attached`, `Volume_does_not_exist`, `Cancelled`; PluginError `VolumeInUse` if a process
 * may write to the source, `CannotCopy` from and to vhd, `ImageDamaged`, `ImageMissing`, `ToolMissing`; NumberedError
 * `NoSpace`; as changeCatalog.
 */
export const copy: Handler<'Volume.copy'> = async ({ dbg, sr, key, dest_sr }) => {
  const from = getAttached(sr);
  const to = getAttached(dest_sr);
  return await runAsTask(
    { what: 'copy a volume', sr: to.uuid, dbg },
    (progress) => copyVolume(from, to, key, progress),
    (volume) => ['Volume', volume],
  );
};

async function copyVolume(
  from: AttachedSr,
  to: AttachedSr,
  key: string,
  progress: Progress,
): Promise<Volume> {
  using sourceLocks = new ImageLocks(from);
  using targetLocks = new ImageLocks(to);
  const { source, chain } = await readCatalog(from, async (catalog) => {
    const row = getVolume(catalog.database, key);
    requireKnownToQemu(row, row.image.format, 'it is in');
    const images = await lockContent(catalog, from.path, sourceLocks, row, 'it is copied');
    return { source: row, chain: images };
  });
  const { format, isFast } = await readCatalog(to, ({ imageFormat }) => ({
    format: imageFormat,
    isFast: makesFastDisks(to.path),
  }));
  requireKnownToQemu(source, format, 'the other SR has images in');
  const plan: ImagePlan = {
    call: 'copy',
    what: `the copy of ${describeVolume(source)}`,
    format,
    isFast,
    size: source.image.virtualSize,
    source: { folder: from.path, chain, inherit: sourceLocks.inherit(source.image) },
  };
  return await makeFilledImage(to, targetLocks, plan, progress, (database, image) => {
    const { name, description } = source;
    const row = newVolume({
      name,
      description,
      readWrite: true,
      sharable: false,
      cbtEnabled: false,
      keys: inheritedKeys(source),
      image,
    });
    addFilledVolume(database, to.path, row);
    stopAt('copy', 'rows');
    return statNew(database, to, row.key);
  });
}
