import { expect, it } from 'vitest';
import { type Image, listImages } from '../../volume/catalog/images.ts';
import { ImageLocks } from '../../volume/images/lock.ts';
import { changeCatalog } from '../../volume/store/catalog.ts';
import { replaceChild } from '../../volume/trees/switch.ts';
import { changeTree } from '../../volume/trees/tree-change.ts';
import { checkConsistent } from '../support/consistency.ts';
import { VolumeHost } from '../support/volume-host.ts';

it('a faulty change of a tree is refused, and leaves the SR as it was', async () => {
  using host = new VolumeHost();
  const sr = await host.makeSr({ 'image-format': 'qcow2' });
  await host.call('Volume.snapshot', { sr, key: (await host.makeVolume()).key });
  const place = {
    path: host.path,
    uuid: sr,
    provider: 'path',
    configuration: {},
    name: '',
    description: '',
  } as const;
  const before = host.images();
  await changeCatalog(place, async ({ database }) => {
    using locks = new ImageLocks(place);
    const images = listImages(database);
    const [parent, child] = [
      images.find((each) => each.parent === undefined),
      images.find((each) => each.parent !== undefined),
    ] as [Image, Image];
    const makes = [{ ...child, uuid: crypto.randomUUID(), parent: child.uuid }];
    const change = { call: 'clone', what: 'a test', makes, freezes: [], drops: [], rows: () => {} } as const;
    await expect(changeTree(database, host.path, locks, change)).rejects.toThrow(
      /has neither a volume nor a child/,
    );
    expect(() => replaceChild(database, host.path, { parent, child })).toThrow(/is merged although it has/);
  });
  expect(host.images()).toEqual(before);
  checkConsistent(host);
});
