/** Compares an imported disk with its source on the old SR. */

import { statSync } from 'node:fs';
import {
  filesOf,
  hasSameContent,
  type SourceDigests,
  waitForNewTimestamps,
} from '../../formats/foreign/index.ts';
import { log } from '../../src/posix/log.ts';
import { messageOf } from '../../src/text/error-message.ts';
import type { AttachedSr } from '../attached/attached.ts';
import { ImageLocks } from '../images/lock.ts';
import { imageFile } from '../layout/sr-folder.ts';
import { readCatalog } from '../store/catalog.ts';
import { getVolume } from '../volumes/base.ts';
import { lockContent } from '../volumes/source.ts';
import type { NewVolume } from './form-trees.ts';

/** An imported volume stores the state and the digest of its source under these keys; see SourceStates and SourceDigests. */
const stateKey = 'import-source-state';
const digestKey = 'import-source-digest';

/** The keys by which a volume remembers its source. */
export function sourceKeys(state: string, digest: string | undefined): Readonly<Record<string, string>> {
  return { [stateKey]: state, ...(digest === undefined ? {} : { [digestKey]: digest }) };
}

/** An imported disk in the catalog. */
export interface Imported {
  /** Earlier versions stored no digest, and the first ones no state. */
  readonly keys: Readonly<Record<string, string>>;
  /** The files of its images. None if its data was destroyed, so that only its list of changed blocks exists. */
  readonly files: readonly string[];
}

/** `missing` if the SR does not have the disk, or a reason if the disk differs from its source. */
export type ImportState = 'missing' | 'imported' | Outdated;

/** An imported disk that differs from its source. */
export interface Outdated {
  /** The reason, as a part of a sentence. */
  readonly why: string;
}

/** The result of a comparison. */
export interface Comparison {
  readonly importState: ImportState;
  /** The state of the source. Undefined if it was not read. */
  readonly state: string | undefined;
  /** Keys for the volume, if the data has shown that it has this state of its source. */
  readonly newKeys?: Readonly<Record<string, string>>;
}

/**
 * Compares an imported disk with its source. Reads data only if the timestamps do not show that the source is unchanged.
 * Writes of a VM to the new volume are no difference.
 *
 * @param state the present state of the source. Undefined if it was not read.
 */
export async function compareWithSource(
  sr: AttachedSr,
  volume: NewVolume,
  { keys, files }: Imported,
  state: string | undefined,
  digests: SourceDigests,
): Promise<Comparison> {
  if (files.length === 0)
    return { state, importState: { why: 'its data was destroyed since it was imported' } };
  const [oldState, oldDigest] = [keys[stateKey], keys[digestKey]];
  if (state === undefined || state === oldState || (oldState === undefined && isOlder(volume, files))) {
    return { state, importState: 'imported' };
  }
  // The state of a logical volume is a digest, so it changes only with the data.
  let isWritten = oldState !== undefined && lastWrite(volume) === undefined;
  try {
    await waitForNewTimestamps(volume.chain);
    const isSameFile = oldDigest !== undefined && oldDigest === (await digests.read(volume.chain));
    isWritten ||= oldDigest !== undefined && !isSameFile;
    // The files also change if the old SR coalesces them, but the disk does not.
    if (isSameFile || (await equalsVolume(sr, volume))) {
      return { state, importState: 'imported', newKeys: sourceKeys(state, await digests.read(volume.chain)) };
    }
  } catch (error) {
    log('warning', `cannot compare the volume ${volume.key} with its source: ${messageOf(error)}`);
  }
  const why = `it ${isWritten ? 'was' : 'may have been'} written on the old SR since it was imported`;
  return { state, importState: { why } };
}

/** Whether the last write to a source was before the first known time of the files of its copy. */
function isOlder(volume: NewVolume, files: readonly string[]): boolean {
  // gfs2 has no time of birth. But SRs are mounted with noatime, so the time of access is that of the creation.
  const times = files.flatMap((file) => {
    const found = statSync(file, { throwIfNoEntry: false });
    return found === undefined ? [0] : [found.atimeMs, found.mtimeMs, found.birthtimeMs || found.mtimeMs];
  });
  const written = lastWrite(volume);
  return written !== undefined && written <= Math.min(...times);
}

/** Undefined for logical volumes, because they have no such time. */
function lastWrite({ chain }: NewVolume): number | undefined {
  const found = chain.flatMap(filesOf).map((file) => statSync(file));
  return found.some((each) => each.isBlockDevice())
    ? undefined
    : Math.max(...found.map(({ mtimeMs }) => mtimeMs));
}

/** @throws PluginError `VolumeInUse`, because a reader would slow down a running disk; as hasSameContent. */
async function equalsVolume(sr: AttachedSr, { key, chain, source }: NewVolume): Promise<boolean> {
  const image = await readCatalog(sr, async (catalog) => {
    // The lock ends before the comparison, so that it does not keep the disk's VM from starting.
    using locks = new ImageLocks(sr);
    const row = getVolume(catalog.database, key);
    await lockContent(catalog, sr.path, locks, row, 'it is compared');
    return row.image;
  });
  return (
    image.virtualSize >= source.size && (await hasSameContent(chain, imageFile(sr.path, image), image.format))
  );
}
