import { fastFormat } from '../../formats/index.ts';
import type { Volume } from '../../src/smapi/interface.ts';
import type { AttachedSr } from '../attached/attached.ts';
import type { Image } from '../catalog/images.ts';
import type { CatalogReader } from '../catalog/locked.ts';
import type { VolumeRow } from '../catalog/volumes.ts';
import type { ImageLocks } from '../images/lock.ts';
import { runAsTask } from '../tasks/run.ts';
import { stopAt } from '../trees/fault-points.ts';
import { statNew } from '../volumes/new.ts';
import { addFilledVolume, makeFilledImage } from './filled-image.ts';

/**
 * Creates a fast disk, as a task. The time depends on the size.
 *
 * @throws as makeFilledImage.
 */
export async function createFast(
  sr: AttachedSr,
  locks: ImageLocks,
  { dbg, size }: { readonly dbg: string; readonly size: bigint },
  rowOf: (database: CatalogReader, image: Image) => VolumeRow,
): Promise<Volume> {
  const plan = { call: 'create', what: 'this fast disk', format: fastFormat, isFast: true, size } as const;
  return await runAsTask(
    { what: 'create a fast disk', sr: sr.uuid, dbg },
    (progress) =>
      makeFilledImage(sr, locks, plan, progress, (database, image) => {
        const row = rowOf(database, image);
        addFilledVolume(database, sr.path, row);
        stopAt('create', 'rows');
        return statNew(database, sr, row.key);
      }),
    (volume) => ['Volume', volume],
  );
}
