/** The part of a LUN that has the slots: between the first 8 KiB, which stay empty for probes, and the fence notes. */
import { readBlocks, writeBlocks } from '../reservations/commands.ts';
import type { Key, LunPath } from '../reservations/index.ts';
import { hostBeside } from '../reservations/keys.ts';
import { decodeSlot, encodeSlot, type Place, type Slot, slotLength } from './slot.ts';

/** Its first byte, and the byte after its last one. */
export const slotArea = [8_192, 49_152] as const;
const [start, end] = slotArea;
/** The limit for the hosts of a cluster. */
const mostSlots = 32;

/** Reads all slots. Each has a block of its own, so that hosts never overwrite each other. */
export async function readSlots(path: LunPath, blockSize: number): Promise<readonly Place[]> {
  const count = Math.min(Math.floor((end - start) / blockSize), mostSlots);
  const data = await readBlocks(path, blockSize, start, count * blockSize);
  if (data.length < count * blockSize) throw new Error(`${path.name} has sent only a part of the slots`);
  const bytes = Buffer.from(data.buffer, data.byteOffset, data.length);
  return Array.from({ length: count }, (_, index) =>
    decodeSlot(bytes.subarray(index * blockSize, index * blockSize + slotLength)),
  );
}

export function writeSlot(
  path: LunPath,
  blockSize: number,
  index: number,
  slot: Slot,
  options: { readonly isDurable: boolean },
): ReturnType<typeof writeBlocks> {
  const block = Buffer.concat([encodeSlot(slot)], blockSize);
  return writeBlocks(path, blockSize, start + index * blockSize, block, options);
}

/**
 * The index of a host's slot. Hosts without a slot take the free ones in the order of their numbers. So they choose different slots,
 * in whatever order they come. Undefined if none is left.
 *
 * @param kept the hosts whose slots are not free: all configured hosts, and removed ones that are still registered.
 */
export function chooseSlot(places: readonly Place[], key: Key, kept: readonly number[]): number | undefined {
  const own = places.findIndex((place) => typeof place === 'object' && place.key === key);
  if (own >= 0) return own;
  const owners = places.map((place) => (typeof place === 'object' ? hostBeside(key, place.key) : undefined));
  const free = [...places.keys()].filter(
    (index) => places[index] !== 'torn' && !kept.includes(owners[index] ?? 0),
  );
  const waiting = kept.filter((host) => !owners.includes(host)).sort((a, b) => a - b);
  return free[waiting.indexOf(hostBeside(key, key) ?? 0)];
}
