/** Looks for damaged and thick images. A host examines an image once, and again when it changes below a disk that runs there. */
import { lstatSync } from 'node:fs';
import {
  type Damage,
  forgetDamage,
  isDamage,
  isRunning,
  listDamagedDisks,
  listNotedDamage,
  listWrittenDisks,
  noteDamage,
} from '../../datapath/running/index.ts';
import { formatDriver } from '../../formats/index.ts';
import { isWritten, listMerges } from '../../formats/locks/index.ts';
import { log } from '../../src/posix/log.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { messageOf } from '../../src/text/error-message.ts';
import { type AttachedSr, imagesAreLocal } from '../attached/attached.ts';
import { findImage, type Image, listChain, listImages } from '../catalog/images.ts';
import { listIntents } from '../catalog/intents.ts';
import type { CatalogReader } from '../catalog/locked.ts';
import { listSwitching } from '../catalog/merges.ts';
import { listReplacements } from '../catalog/replacements.ts';
import { listBareVolumes } from '../catalog/volumes.ts';
import { checkChain, checkImage } from '../images/chain.ts';
import { srImage } from '../images/lock.ts';
import { requireSound } from '../images/soundness.ts';
import { imageFile, imagesFolder } from '../layout/sr-folder.ts';
import { readCatalog } from '../store/catalog.ts';
import { changeGcNotes, readGcNotes } from '../store/gc-notes.ts';
import type { MergeOptions } from './merge-steps.ts';
import { freezeThickLeaf, isThick, shrink } from './thinning.ts';

interface Listed {
  readonly image: Image;
  readonly isLeaf: boolean;
  /** Whether a disk of this host builds on it. */
  readonly isBelowDisk: boolean;
}

/**
 * Notes damage, forgets damage that is over, and shrinks thick images. Failures are logged, and the next pass tries again.
 *
 * @throws the signal's reason; as readCatalog.
 */
export async function survey(sr: AttachedSr, options: MergeOptions): Promise<void> {
  const before = readGcNotes(sr.uuid).examined;
  const examined: Record<string, string> = {};
  const tried = new Set<string>();
  for (let isComplete = false; !isComplete;) {
    isComplete = true;
    const { listed, files } = await readCatalog(sr, ({ database }) => listAll(database, sr.path));
    const noted = listNotedDamage().filter(({ path }) => path.startsWith(`${imagesFolder(sr.path)}/`));
    for (const { path } of noted) if (!files.has(path)) forgetDamage(path);
    for (const each of listed.filter(({ image }) => !tried.has(image.uuid))) {
      options.signal.throwIfAborted();
      const { uuid } = each.image;
      tried.add(uuid);
      try {
        const damage = noted.find(({ path }) => path === imageFile(sr.path, each.image));
        const state = damage === undefined ? stateOf(sr, each) : await stateOfChain(sr, each.image);
        const outcome =
          state === before[uuid]
            ? 'done'
            : await (damage === undefined
                ? examine(sr, each, options)
                : checkAgain(sr, each.image, damage, options.signal));
        if (outcome !== 'later') examined[uuid] = state;
        if (outcome === 'frozen') isComplete = false;
      } catch (error) {
        options.signal.throwIfAborted();
        log('warning', `the image ${uuid} of the SR ${sr.uuid} could not be examined: ${messageOf(error)}`);
      }
    }
  }
  changeGcNotes(sr.uuid, { examined });
}

function listAll(database: CatalogReader, folder: string) {
  const leaves = new Set(
    listBareVolumes(database).flatMap(({ readWrite, image }) => (readWrite ? [image.uuid] : [])),
  );
  const images = listImages(database);
  const running = new Set(listWrittenDisks().map(({ path }) => path));
  const below = new Set(
    images
      .flatMap((image) => (running.has(imageFile(folder, image)) ? listChain(database, image).slice(1) : []))
      .map(({ uuid }) => uuid),
  );
  return {
    listed: images.map(
      (image): Listed => ({ image, isLeaf: leaves.has(image.uuid), isBelowDisk: below.has(image.uuid) }),
    ),
    files: new Set(images.map((image) => imageFile(folder, image))),
  };
}

/** A stat(2) stalls the hosts that use a shared image. So only they repeat it, and each start of a disk checks its images. */
function stateOf(sr: AttachedSr, { image, isLeaf, isBelowDisk }: Listed): string {
  if (isLeaf) return 'leaf';
  if (!isBelowDisk && !imagesAreLocal(sr)) return 'frozen';
  const found = lstatSync(imageFile(sr.path, image), { throwIfNoEntry: false });
  return `${found?.ino} ${found?.size}`;
}

async function stateOfChain(sr: AttachedSr, image: Image): Promise<string> {
  const chain = await readCatalog(sr, ({ database }) => listChain(database, image));
  const states = chain.map((each, index) => {
    if (index === 0 && isWritten(srImage(sr.path, each))) return 'written';
    const found = lstatSync(imageFile(sr.path, each), { throwIfNoEntry: false });
    return `${found?.ino} ${found?.size} ${found?.mtimeMs}`;
  });
  return `damaged ${states.join(', ')}`;
}

type Outcome = 'done' | 'frozen' | 'later';

async function examine(sr: AttachedSr, { image, isLeaf }: Listed, options: MergeOptions): Promise<Outcome> {
  const path = imageFile(sr.path, image);
  const runsHere = isLeaf && listWrittenDisks().some((disk) => disk.path === path && isRunning(disk));
  // The host that runs the disk examines it.
  if (isLeaf && !runsHere && isWritten(srImage(sr.path, image))) return runsRaw(image) ? 'later' : 'done';
  const finding = await readCatalog(sr, ({ database }) => checkUnchanging(database, sr.path, image, isLeaf));
  if (finding !== 'whole') return finding === 'damaged' ? 'done' : 'later';
  if (!(await isThick(sr.path, image, options.signal))) return 'done';
  if (runsHere) return (await freezeThickLeaf(sr, image)) ? 'frozen' : 'later';
  return (await shrink(sr, image, options)) ? 'done' : 'later';
}

/** An overlay would slow such a disk down, so its image is shrunk when it has stopped. */
function runsRaw({ format }: Image): boolean {
  return formatDriver(format).staysOpen;
}

/** The lock of the catalog keeps files and rows in step. */
function checkUnchanging(
  database: CatalogReader,
  folder: string,
  { uuid }: Image,
  isLeaf: boolean,
): 'whole' | 'damaged' | 'changing' {
  const image = findImage(database, uuid);
  if (image === undefined || listSwitching(database).length + listReplacements(database).length > 0)
    return 'changing';
  if (listIntents(database).some((intent) => [uuid, image.parent].includes(intent.uuid))) return 'changing';
  if (listMerges(srImage(folder, image)).includes(uuid)) return 'changing';
  const path = imageFile(folder, image);
  try {
    if (!isLeaf && lstatSync(path, { throwIfNoEntry: false }))
      formatDriver(image.format).noteSize?.(path, image.virtualSize);
    checkImage(folder, image, listChain(database, image)[1]);
    return 'whole';
  } catch (error) {
    if (!isDamage(error) && !isMissing(error)) throw error;
    noteDamage({ path, sentence: error.message });
    return 'damaged';
  }
}

/** Forgets damage after an admin has repaired or restored the files. */
async function checkAgain(
  sr: AttachedSr,
  image: Image,
  { path }: Damage,
  signal: AbortSignal,
): Promise<Outcome> {
  if (listDamagedDisks().some((disk) => disk.path === path)) return 'later';
  try {
    const chain = await readCatalog(sr, ({ database }) => {
      const images = listChain(database, image);
      checkChain(sr.path, images);
      return images;
    });
    // The tables of an image do not agree with each other while it is written.
    for (const each of chain.slice(isWritten(srImage(sr.path, image)) ? 1 : 0))
      await requireSound(sr.path, each, [], signal);
  } catch (error) {
    if (!isDamage(error) && !isMissing(error)) throw error;
    noteDamage({ path, sentence: error.message });
    return 'done';
  }
  forgetDamage(path);
  return 'later';
}

function isMissing(error: unknown): error is PluginError {
  return error instanceof PluginError && error.name === 'ImageMissing';
}
