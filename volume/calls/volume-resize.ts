import type { Handler } from '../../src/smapi/interface.ts';
import { getAttached } from '../attached/attached.ts';
import { allocateGrowth } from '../filled/fast.ts';
import { VolumeInUseElsewhere } from '../images/lock.ts';
import { growHere } from '../volumes/grow-here.ts';

/**
 * Volume.resize: grows a volume to at least `new_size` bytes. The new part reads as zeros. The disk may run on any
 * host of the pool, except in vhd. Its users see the new size.
 *
 * @throws NamedError `Sr_not_attached`; as growHere and growOnHost.
 */
export const resize: Handler<'Volume.resize'> = async ({ sr, key, new_size }) => {
  const attached = getAttached(sr);
  await allocateGrowth(attached, key, new_size);
  try {
    await growHere(attached, key, new_size);
  } catch (error) {
    if (!(error instanceof VolumeInUseElsewhere)) throw error;
    const { growOnHost } = await import('../volumes/grow-on-host.ts');
    await growOnHost(error.host, attached, key, new_size);
  }
};
