/**
 * Notes on a LUN about fenced hosts that have no slot there: hosts with an older version, and hosts of another cluster. After the target
 * has forgotten all registrations, one of two such hosts could not know otherwise that it was fenced.
 *
 * They are in the space that gfs2 leaves alone, before the SR's label (docs/internals/sr-format.md): two places of 4096 bytes from byte 49152 on, one
 * for each host in the order of their numbers. There stands `GFS2-FN` and a line feed, the key of the host that was fenced, or zeros in
 * its place, and zeros.
 */
import { PluginError } from '../../src/smapi/errors.ts';
import { byAnyPath } from './any-path.ts';
import { askBlockSize, type Key, readBytes, writeBlocks } from './commands.ts';
import type { LunPath } from './lun-path.ts';

const start = 49_152;
const length = 4096;
const magic = Buffer.from('GFS2-FN\n');
const places = [0, 1] as const;
const nobody: Key = '0'.repeat(16);

/** The place of one of two hosts, in the order of their numbers. */
export type Place = (typeof places)[number];

/**
 * Notes durably that a host was fenced.
 *
 * @throws PluginError `Preempted` where this host may not write itself; `LunSilent`.
 */
export async function noteFence(paths: readonly LunPath[], place: Place, victim: Key): Promise<void> {
  const note = Buffer.concat([magic, Buffer.from(victim, 'hex')], length);
  let isRefused = false;
  try {
    await byAnyPath(paths, async (path) => {
      const offset = start + place * length;
      const outcome = await writeBlocks(path, await askBlockSize(path), offset, note, { isDurable: true });
      if (outcome === 'done') return;
      if (outcome === 'full') throw new Error('its array has no free space');
      isRefused = true;
      // Another path may be registered.
      throw new Error(`${path.name} is not registered`);
    });
  } catch (error) {
    if (!isRefused) throw error;
    throw new PluginError('Preempted', 'This host is not registered on the LUN any more.');
  }
}

/** Does the same for the registered hosts of another cluster. A single host gets both places, because its order is unknown. */
export async function noteFences(paths: readonly LunPath[], victims: readonly Key[]): Promise<void> {
  const [one, other = one, ...more] = [...victims].sort();
  if (one === undefined || other === undefined || more.length > 0) return;
  await noteFence(paths, 0, one);
  await noteFence(paths, 1, other);
}

/** Whether a note says that a host was fenced. */
export async function wasFenced(paths: readonly LunPath[], place: Place, host: Key): Promise<boolean> {
  return (await readNote(paths, place)) === host;
}

/** Whether any note says that a host was fenced. */
export async function isNoted(path: LunPath, host: Key): Promise<boolean> {
  for (const place of places) if (await wasFenced([path], place, host)) return true;
  return false;
}

/**
 * Removes the note about a host that has returned, and allocates its place, because a full array accepts writes only to allocated blocks.
 *
 * @param own the place of its note; undefined in a cluster of more than two hosts.
 */
export async function forgetFence(
  paths: readonly LunPath[],
  host: Key,
  own: Place | undefined,
): Promise<void> {
  for (const place of places) {
    const noted = await readNote(paths, place);
    if (noted === host || (noted === undefined && place === own)) await noteFence(paths, place, nobody);
  }
}

/** The fenced host; undefined if the place was never written. */
async function readNote(paths: readonly LunPath[], place: Place): Promise<Key | undefined> {
  const note = Buffer.from(await byAnyPath(paths, (path) => readBytes(path, start + place * length, length)));
  return note.subarray(0, magic.length).equals(magic) ? note.toString('hex', magic.length, 16) : undefined;
}
