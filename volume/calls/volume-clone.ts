import type { Handler, Volume } from '../../src/smapi/interface.ts';
import { type AttachedSr, getAttached } from '../attached/attached.ts';
import { bootCloneOf } from '../catalog/boot-keys.ts';
import type { Image } from '../catalog/images.ts';
import { addVolume, setKey, setVolumeImage, type VolumeRow } from '../catalog/volumes.ts';
import { ImageLocks } from '../images/lock.ts';
import { changeCatalog } from '../store/catalog.ts';
import { requireShallow } from '../trees/depth.ts';
import { changeTree } from '../trees/tree-change.ts';
import { findBase, getVolume } from '../volumes/base.ts';
import { findBootClone } from '../volumes/boot-clone.ts';
import { inheritedKeys, newLeaf, newVolume, statNew } from '../volumes/new.ts';
import { copyRunning, copyWhileRead, type RunningCopy } from '../volumes/running.ts';
import { cloneKey } from '../volumes/xapi-keys.ts';

/**
 * Volume.clone: creates a writable volume with the present content of another volume. The time does not depend on the
 * size. The clone builds on the image of the volume, which is first frozen as for a snapshot.
 *
 * @throws as Volume.snapshot.
 */
export const clone: Handler<'Volume.clone'> = async ({ sr, key }) =>
  await cloneVolume(getAttached(sr), key, false);

/**
 * Clones a volume.
 *
 * @param isForBoot whether the VM of the volume will run on the clone. Then a key of the volume names the clone.
 * @throws as Volume.snapshot.
 */
export async function cloneVolume(attached: AttachedSr, key: string, isForBoot: boolean): Promise<Volume> {
  using locks = new ImageLocks(attached);
  return await changeCatalog(attached, async ({ database }) => {
    const row = getVolume(database, key);
    const made = isForBoot ? findBootClone(database, row) : undefined;
    // Another call for the same VM has created it.
    if (made !== undefined) return statNew(database, attached, made.key);
    const add = (volume: VolumeRow): void => {
      addVolume(database, volume);
      if (!isForBoot) return;
      setKey(database, key, cloneKey, volume.key);
      setKey(database, volume.key, bootCloneOf, key);
    };
    const ofRunning: RunningCopy = {
      call: 'live-clone',
      what: 'a clone',
      volume: (frozen) => newClone(row, frozen),
      add,
    };
    const running = await copyRunning(database, attached.path, row, ofRunning);
    if (running !== undefined) return statNew(database, attached, running);
    const base = await findBase(database, attached.path, locks, row, 'it is cloned');
    if (base.own && base.isRead) {
      return statNew(database, attached, await copyWhileRead(database, attached.path, row, ofRunning));
    }
    requireShallow(database, base.image, row);
    const copy = newClone(row, base.image);
    const ownLeaves = base.own ? [newLeaf(base.image)] : [];
    await changeTree(database, attached.path, locks, {
      call: 'clone',
      what: 'a clone',
      makes: [copy.image, ...ownLeaves],
      freezes: base.own ? [base.image] : [],
      drops: [],
      rows: () => {
        for (const leaf of ownLeaves) setVolumeImage(database, key, leaf.uuid);
        add(copy);
      },
    });
    return statNew(database, attached, copy.key);
  });
}

function newClone(row: VolumeRow, base: Image): VolumeRow {
  return newVolume({
    name: row.name,
    description: row.description,
    readWrite: true,
    sharable: false,
    cbtEnabled: false,
    keys: inheritedKeys(row),
    image: newLeaf(base),
  });
}
