/** SRs in a directory of one host, for demonstrations, development and tests. */
import { accessSync, constants, existsSync, rmSync, statfsSync, statSync } from 'node:fs';
import { isUsed } from '../../../formats/locks/index.ts';
import { syncDirectory } from '../../../src/atomic-file.ts';
import { waitsFor } from '../../../src/call/deadline.ts';
import { faultPoint } from '../../../src/fault-point.ts';
import { PluginError } from '../../../src/smapi/errors.ts';
import type { ProbeResult } from '../../../src/smapi/interface.ts';
import type { AttachedSr } from '../../attached/attached.ts';
import { recordAttached } from '../../attached/record.ts';
import { inTransaction } from '../../catalog/database.ts';
import { isCatalogDamaged, isUnreachable, noSuchSr, toStorageError } from '../../catalog/errors.ts';
import { listImages } from '../../catalog/images.ts';
import { type Intent, listIntents } from '../../catalog/intents.ts';
import type { CatalogLock } from '../../catalog/locked.ts';
import type { NewSr } from '../../catalog/sr.ts';
import { markDestroying } from '../../catalog/sr.ts';
import { isReadOnly } from '../../catalog/sr-formats.ts';
import { type BareVolume, listBareVolumes } from '../../catalog/volumes.ts';
import { parseDeviceConfig } from '../../config/device-config.ts';
import { freeingLimit } from '../../images/files.ts';
import { findLockedImageFiles } from '../../images/image-file-lock.ts';
import { volumesInUse } from '../../images/in-use.ts';
import { ImageLocks, srImage } from '../../images/lock.ts';
import { catalogFile, imageFile, imageName, imagesFolder, locksFolder } from '../../layout/sr-folder.ts';
import { changeCatalog, identifySr, readCatalog } from '../../store/catalog.ts';
import { identifyDamaged } from '../../store/identify.ts';
import { lockCatalog } from '../../store/lock.ts';
import { makeSr } from '../../store/make.ts';
import { removeSrFiles } from '../../store/remove.ts';
import { removeIfEmpty } from '../../store/remove-own.ts';
import { type Survey, survey } from '../../store/survey.ts';
import type { Configuration, Provider, Space } from '../driver/index.ts';
import { activeImages } from '../lun/users.ts';
import { checkPlaceForSr, closeToOthers, resolveFolder } from './folder.ts';
import { readSpace } from './read-space.ts';

/** How often a directory is listed that changes at the same time. */
const maxSurveys = 20;

/** SRs with `provider=path`. */
export const pathProvider: Provider = {
  clustered: false,
  create,
  attach,
  detach,
  destroy,
  space,
  metrics: async ({ path }) => ({ space: await readSpace(path) }),
  probe,
};

async function create(configuration: Configuration, identity: NewSr): Promise<Configuration> {
  const folder = folderOf(configuration);
  checkPlaceForSr(folder);
  // `force` counts for this call only, so the PBD must not keep it.
  const { force, ...rest } = configuration;
  const answer = { ...rest, path: folder };
  if (existsSync(catalogFile(folder))) {
    const there = await identifySr(folder);
    // An earlier call may have created the SR and died before it answered.
    if (there.uuid === identity.uuid) return answer;
    throw new PluginError(
      'SRExists',
      `There is already the SR ${there.uuid} in ${folder}; attach it, destroy it, or choose another directory.`,
    );
  }
  closeToOthers(folder);
  const { obstacle, beside } = surveyFolder(folder);
  if (obstacle !== undefined) throw new PluginError('NotEmpty', `The directory ${folder} ${obstacle}.`);
  const [other] = beside;
  if (other !== undefined && force !== 'true') {
    throw new PluginError(
      'NotEmpty',
      `The directory ${folder} is not empty (it has ${JSON.stringify(other)}); empty it, choose another, or put force=true into the device-config to leave that beside the SR.`,
    );
  }
  await makeSr(folder, identity);
  return answer;
}

function surveyFolder(folder: string): Survey {
  for (let surveys = 1; ; surveys++) {
    try {
      return survey(folder);
    } catch (error) {
      // Another call is creating an SR there, and has just removed or renamed a file of the list.
      const isChanging = (error as NodeJS.ErrnoException).code === 'ENOENT' && existsSync(folder);
      if (!isChanging || surveys === maxSurveys)
        throw toStorageError(error, 'a look at what is there', folder);
    }
  }
}

async function attach(configuration: Configuration, uuid: string): Promise<AttachedSr> {
  const path = folderOf(configuration);
  const { name, description } = await identifyDamaged({ path, uuid }, () =>
    readCatalog({ path, uuid }, ({ identity }) => identity, { evenDestroying: true }),
  );
  return { uuid, provider: 'path', path, configuration, name, description };
}

async function detach(sr: AttachedSr): Promise<void> {
  let running: readonly BareVolume[];
  try {
    running = await readCatalog(
      sr,
      async ({ database, format }) => {
        const volumes = listBareVolumes(database);
        if (!isReadOnly(format)) return volumes.filter(({ image }) => isUsed(srImage(sr.path, image)));
        const folder = imagesFolder(sr.path);
        if (statSync(folder, { throwIfNoEntry: false }) === undefined) return [];
        const locked = await findLockedImageFiles(folder);
        return volumes.filter(({ image }) => locked.has(imageName(image)));
      },
      { evenDestroying: true },
    );
  } catch (error) {
    // A disk cannot run on storage that is unreachable. It can run if only the catalog is damaged.
    const mayRun = isCatalogDamaged(error) && activeImages(sr.path).length > 0;
    if (isUnreachable(error) && !mayRun) return;
    throw error;
  }
  if (running.length > 0) throw volumesInUse(running, 'the SR is detached');
}

async function destroy(sr: AttachedSr): Promise<void> {
  waitsFor(`the storage of the SR in ${sr.path}`);
  if (!existsSync(catalogFile(sr.path))) {
    if (sr.vanishing !== true) throw noSuchSr(sr.path);
    await removeRemains(sr.path);
    return;
  }
  await changeCatalog(
    sr,
    async ({ database }) => {
      const volumes = listBareVolumes(database);
      const images = [...listImages(database), ...listIntents(database)];
      const refuse = (refused: readonly { uuid: string }[]): void => {
        const users = volumes.filter((row) => refused.some(({ uuid }) => uuid === row.image.uuid));
        if (refused.length > 0) throw volumesInUse(users, 'the SR is destroyed');
      };
      refuse(images.filter((image) => isUsed(srImage(sr.path, image))));
      try {
        inTransaction(database, () => markDestroying(database));
        faultPoint('destroy.marked');
        recordAttached({ ...sr, vanishing: true });
        // Remove the images one by one, because a process may not have enough file descriptors for all. If a
        // disk has started since the check above, this stops half-way, and a repeated call completes it.
        const refused: Intent[] = [];
        for (const image of images) if (!(await removeImage(sr, image))) refused.push(image);
        refuse(refused);
        if (existsSync(imagesFolder(sr.path))) syncDirectory(imagesFolder(sr.path));
        removeSrFiles(sr.path);
      } catch (error) {
        throw toStorageError(error, 'the removal of the SR', sr.path);
      }
    },
    { evenDestroying: true },
  );
}

/** Removes an image and frees its blocks. Returns false if its disk runs. */
async function removeImage(sr: AttachedSr, image: Intent): Promise<boolean> {
  const file = imageFile(sr.path, image);
  waitsFor(`the storage of the SR in ${sr.path} to free the image ${file}`, freeingLimit);
  using locks = new ImageLocks(sr);
  if (!(await locks.acquire(image))) return false;
  rmSync(file, { force: true });
  faultPoint('destroy.image');
  return true;
}

/** Removes what an interrupted SR.destroy has left, unless the directory has a new SR. */
async function removeRemains(folder: string): Promise<void> {
  let lock: CatalogLock;
  try {
    lock = await lockCatalog(folder, 'exclusive');
  } catch (error) {
    if (!isUnreachable(error)) throw error;
    removeIfEmpty(locksFolder(folder));
    return;
  }
  using _lock = lock;
  if (!existsSync(catalogFile(folder))) removeSrFiles(folder);
}

function space({ path }: AttachedSr): Space {
  // statfs(2) also succeeds on a filesystem that the kernel made read-only after an error.
  accessSync(path, constants.W_OK);
  const { bavail, blocks, bsize } = statfsSync(path, { bigint: true });
  return { free: bavail * bsize, total: blocks * bsize };
}

async function probe(configuration: Configuration): Promise<readonly ProbeResult[]> {
  const { probeDirectory } = await import('./probe.ts');
  return await probeDirectory(configuration, folderOf(configuration), space);
}

function folderOf(configuration: Configuration): string {
  const parsed = parseDeviceConfig(configuration);
  if (parsed.provider !== 'path') throw new TypeError('not a device-config of provider=path');
  return resolveFolder(parsed.path);
}
