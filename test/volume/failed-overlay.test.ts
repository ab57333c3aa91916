/** A running disk gets no overlay, because a step fails. The disk's process is fake. */
import { expect, it } from 'vitest';
import { changeCatalog } from '../../volume/store/catalog.ts';
import { addOverlayToRunningDisk } from '../../volume/trees/running-overlay.ts';
import { getVolume } from '../../volume/volumes/base.ts';
import { newLeaf } from '../../volume/volumes/new.ts';
import { checkConsistent } from '../support/consistency.ts';
import { fill, read } from '../support/disk.ts';
import { VolumeHost } from '../support/volume-host.ts';

it.each([
  ['prepare', 1],
  ['switch', 1],
  ['rows', 2],
])('a clone that fails at %s keeps the data, in %i images', async (failing, images) => {
  using host = new VolumeHost();
  await host.makeSr();
  const volume = await host.makeVolume();
  fill(volume, 1, 0, 4096);
  const before = read(volume);
  const step = (name: string): void => {
    if (name === failing) throw new Error(`${name} fails`);
  };
  const fakeDisk = {
    async prepare() {
      step('prepare');
      return { switch: async () => step('switch'), abandon: async () => {} };
    },
  };
  const cloned = changeCatalog(host, ({ database }) => {
    const leaf = getVolume(database, volume.key).image;
    const frozen = { ...leaf, uuid: crypto.randomUUID() };
    const change = {
      call: 'live-clone',
      what: 'a clone',
      makes: [newLeaf(frozen)],
      rows: () => step('rows'),
    } as const;
    return addOverlayToRunningDisk(database, host.path, fakeDisk, { leaf, frozen }, change);
  });
  await expect(cloned).rejects.toThrow(`${failing} fails`);
  expect(host.images()).toHaveLength(images);
  expect(read(volume).equals(before)).toBe(true);
  await host.makeVolume();
  checkConsistent(host);
});
