/**
 * A disk that a guest has just released may be about to start on another host, in a live migration. The guest is
 * suspended meanwhile, so no merge should begin below the disk.
 *
 * The releasing host sets the access time of the disk's lock file to 0, and its modification time to the present.
 * This is only a hint: a merge that begins all the same stops when the disk starts.
 */
import { lstatSync, lutimesSync } from 'node:fs';
import { diskFile, type SrImage } from './places.ts';

/** Milliseconds for xenopsd to activate the disk on the target. */
const defaultGrace = 10_000;

/** Notes that a guest is releasing the disk of an image. */
export function noteHandOver(image: SrImage): void {
  try {
    lutimesSync(diskFile(image), 0, new Date());
  } catch {
    // The release must not fail for a hint. The image's own flush reports a storage that fails.
  }
}

/** Milliseconds for which the disk of an image may still be on its way to another host; 0 if it is not. */
export function handOverTime(image: SrImage): number {
  // Tests use a shorter time.
  const grace = Number(process.env.GFS2_SR_HAND_OVER_MS ?? defaultGrace);
  const found = lstatSync(diskFile(image), { throwIfNoEntry: false });
  if (found?.atimeMs !== 0) return 0;
  // The clock of the other host may be ahead.
  const age = Date.now() - found.mtimeMs;
  return Math.abs(age) < grace ? Math.min(grace, grace - age) : 0;
}
