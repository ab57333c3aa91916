/** Plans an import: the disks, their space, and the obstacles. */
import { existsSync } from 'node:fs';
import { dirname } from 'node:path';
import {
  copySourceOf,
  type ForeignImages,
  type ForeignPlace,
  findWriters,
  SourceDigests,
  SourceStates,
} from '../../formats/foreign/index.ts';
import { estimateByFiles, estimateCopies, sumOf } from '../../formats/tools/data-size.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import type { AttachedSr } from '../attached/attached.ts';
import { findCbtMetadata } from '../catalog/cbt-metadata.ts';
import { inTransaction } from '../catalog/database.ts';
import { listChain } from '../catalog/images.ts';
import { findVolume, hasVolume, setKey } from '../catalog/volumes.ts';
import { catalogFile, imageFile } from '../layout/sr-folder.ts';
import { describeShortage, findCopySpace } from '../space/headroom.ts';
import { changeCatalog, readCatalog } from '../store/catalog.ts';
import { readDisksOfXapi } from './disks-of-xapi.ts';
import { formImportTrees, type ImportTree, type NewVolume, type Refused, reduceTree } from './form-trees.ts';
import { type Comparison, compareWithSource, type Imported, type ImportState } from './import-state.ts';

/** The plan of an import. */
export interface ImportPlan {
  /** All disks that can be imported, including those that the SR already has. */
  readonly trees: readonly ImportTree[];
  /** The state of each volume in the SR, by its key. */
  readonly importStates: ReadonlyMap<string, ImportState>;
  /** The comparisons of the volumes that the SR already has, by their keys. */
  readonly comparisons: ReadonlyMap<string, Comparison>;
  /** The trees with the missing volumes. */
  readonly toImport: readonly ImportTree[];
  readonly refused: readonly Refused[];
  /** The bytes that the copy of each image takes, by the files of images. */
  readonly needs: ReadonlyMap<string, number>;
  /** Sentences that tell the admin what to do before the import. */
  readonly obstacles: readonly string[];
}

/**
 * Plans an import into an SR. Changes nothing.
 *
 * @throws PluginError `CannotImport` if the source is an SR of this plugin; as survey and readCatalog.
 */
export async function planImport(
  place: ForeignPlace,
  sr: AttachedSr,
  options: SurveyOptions,
): Promise<ImportPlan> {
  if (place.notesWrites) refuseOwnSr(place.name);
  const { found, plugged, trees, refused, importStates, comparisons } = await survey(place, sr, options);
  const toImport = trees.flatMap(
    (tree) => reduceTree(tree, ({ key }) => importStates.get(key) === 'missing') ?? [],
  );
  const { needs, shortage } = await estimateNeeds(
    place,
    sr,
    toImport,
    options.isThorough && plugged.length === 0,
  );
  const obstacles = toImport.length === 0 ? [] : [...findUses(found, plugged), ...shortage];
  return { trees, importStates, comparisons, toImport, refused, needs, obstacles };
}

/** An import of an SR of this plugin would lose the names of its disks, because they are in its catalog. It could also copy unused images. */
function refuseOwnSr(folder: string): void {
  const own = [folder, dirname(folder)].find((each) => existsSync(catalogFile(each)));
  if (own === undefined) return;
  throw new PluginError(
    'CannotImport',
    `${own} is an SR of this plugin. Plug it, and copy its VMs by xe vm-copy, or move running disks by xe vdi-pool-migrate.`,
  );
}

/** Options to read an old SR. */
export interface SurveyOptions {
  /** Whether to read all data of imported disks, if only this can show later writes. */
  readonly isThorough: boolean;
  /** Whether this process has the turn of the place; see takeTurn. */
  readonly hasTurn: boolean;
}

interface Survey extends Pick<ImportPlan, 'trees' | 'refused' | 'importStates' | 'comparisons'> {
  readonly found: ForeignImages;
  /** The names of SRs that are still plugged. */
  readonly plugged: readonly string[];
}

/**
 * Compares the disks in a place with those in an SR.
 *
 * @param earlier its comparisons still count for unchanged sources.
 * @throws as the place's find, readDisksOfXapi and readCatalog.
 */
async function survey(
  place: ForeignPlace,
  sr: AttachedSr,
  { isThorough, hasTurn }: SurveyOptions,
  earlier?: ImportPlan,
): Promise<Survey> {
  const first = await place.find(hasTurn ? 'unless-used' : 'none');
  const { disks, plugged } = await readDisksOfXapi(first.images.map(({ name }) => name));
  const readsData = isThorough && !place.notesWrites && plugged.length === 0;
  const found = readsData ? await place.find('all') : first;
  const { trees, refused } = formImportTrees(sr.uuid, found, disks);
  const volumes = trees.flatMap((tree) => tree.volumes);
  const imported = await findImported(sr, volumes);
  const known = volumes.filter(({ key }) => imported.has(key));
  const comparisons = new Map<string, Comparison>();
  const [states, digests] = [new SourceStates(), new SourceDigests()];
  const readsStates = place.notesWrites || readsData;
  const compareAll = async (): Promise<void> => {
    for (const volume of volumes) {
      const copy = imported.get(volume.key);
      if (copy === undefined) continue;
      const state = readsStates ? await states.read(volume.chain) : undefined;
      const before = earlier?.comparisons.get(volume.key);
      const isKnown = before !== undefined && before.state === state;
      comparisons.set(
        volume.key,
        isKnown ? before : await compareWithSource(sr, volume, copy, state, digests),
      );
    }
  };
  const images = [...new Set(known.flatMap(({ chain }) => chain))];
  await (readsStates ? place.whileReadable(images, compareAll) : compareAll());
  const importStates = new Map(
    volumes.map(({ key }) => [key, comparisons.get(key)?.importState ?? 'missing']),
  );
  return { found, plugged, trees, refused, importStates, comparisons };
}

/** Finds the volumes that the SR already has, by their keys. */
async function findImported(
  sr: AttachedSr,
  volumes: readonly NewVolume[],
): Promise<ReadonlyMap<string, Imported>> {
  return await readCatalog(
    sr,
    ({ database }) =>
      new Map(
        volumes.flatMap(({ key }) => {
          const row = findVolume(database, key);
          const { keys } = row ?? findCbtMetadata(database, key) ?? {};
          const files =
            row === undefined ? [] : listChain(database, row.image).map((image) => imageFile(sr.path, image));
          return keys === undefined ? [] : [[key, { keys, files }]];
        }),
      ),
  );
}

/**
 * Lists the disks that are missing or outdated after an import. Reads the old SR again, because an import can take days.
 *
 * @param failures the reasons of the import's failures, by the keys of volumes.
 * @throws as survey.
 */
export async function listMissing(
  place: ForeignPlace,
  sr: AttachedSr,
  plan: ImportPlan,
  failures: ReadonlyMap<string, string>,
): Promise<readonly Refused[]> {
  const { trees, importStates, refused } = await survey(
    place,
    sr,
    { isThorough: false, hasTurn: true },
    plan,
  );
  const planned = plan.trees.flatMap((tree) => tree.volumes);
  const isRefused = (disk: NewVolume): boolean => refused.some(({ name }) => name === disk.name);
  const absent = planned.filter((disk) => !importStates.has(disk.key) && !isRefused(disk));
  const imported = await findImported(sr, absent);
  const missing = trees
    .flatMap((tree) => tree.volumes)
    .flatMap(({ key, name }): readonly Refused[] => {
      const before = plan.importStates.get(key);
      const now = importStates.get(key);
      if (now === 'missing') {
        const why =
          before === undefined ? 'it is new on the old SR' : 'it was destroyed there during the import';
        return [{ name, why: failures.get(key) ?? why }];
      }
      const outdated = [now, before].find((importState) => typeof importState === 'object');
      return outdated === undefined ? [] : [{ name, why: `${outdated.why}. ${adviceFor(key)}` }];
    });
  const removed = absent.flatMap(({ key, name }) =>
    imported.has(key) ? [] : [{ name, why: 'it was removed from the old SR during the import' }],
  );
  return [...missing, ...removed, ...refused];
}

/** The import cannot know whether the VM has used the new volume, so the advice must keep that data in any case. */
function adviceFor(key: string): string {
  return `Keep the volume ${key}: it may have newer data of its VM. If you need the old disk too, first give the VM a clone of that volume (xe vdi-clone). Only then remove the volume, and repeat the import`;
}

/**
 * Stores the states of sources that have new timestamps but the same data. Otherwise, the next import would read them again,
 * and could take the VM's writes to the new volume for a difference.
 *
 * @throws as changeCatalog.
 */
export async function recordNewStates(sr: AttachedSr, { comparisons }: ImportPlan): Promise<void> {
  for (const [key, { newKeys }] of comparisons) {
    if (newKeys === undefined) continue;
    await changeCatalog(sr, ({ database }) => {
      if (!hasVolume(database, key)) return;
      inTransaction(database, () => {
        for (const [name, value] of Object.entries(newKeys)) setKey(database, key, name, value);
      });
    });
  }
}

function findUses({ images }: ForeignImages, plugged: readonly string[]): readonly string[] {
  const writers = Array.from(
    findWriters(images),
    ([file, writer]) => `${file} is open in ${writer}. Shut down its VM, or stop that program.`,
  );
  const srs = plugged.map(
    (name) =>
      `The SR ${JSON.stringify(name)} is still plugged. Unplug it on all hosts (xe pbd-unplug), and make its disks readable on this host in another way.`,
  );
  return [...srs, ...writers];
}

/** Estimates the space that the copies take. `shortage` explains a lack of space. */
async function estimateNeeds(
  place: ForeignPlace,
  sr: AttachedSr,
  trees: readonly ImportTree[],
  readsData: boolean,
): Promise<Pick<ImportPlan, 'needs'> & { readonly shortage: readonly string[] }> {
  const images = trees.flatMap((tree) => tree.images);
  const sources = images.map(copySourceOf);
  const space = await readCatalog(sr, ({ database }) => findCopySpace(database, sr.path));
  // A plan does not activate logical volumes, so their sizes are the best estimate.
  const isReadable = place.notesWrites || readsData;
  const byFiles = estimateByFiles(
    isReadable
      ? sources
      : sources.map((source) => ({ ...source, allocated: source.allocated ?? source.size })),
  );
  const isEnough = byFiles !== undefined && (!isReadable || sumOf(byFiles) <= space.free);
  const bytes = isEnough
    ? byFiles
    : await place.whileReadable(images, () => estimateCopies(sources, space.free, readsData));
  const needs = new Map(images.map(({ file }, index) => [file, bytes[index] ?? 0]));
  const all = sumOf(bytes);
  if (all <= space.free) return { needs, shortage: [] };
  const advice = readsData
    ? 'Enlarge the SR, or destroy volumes there.'
    : 'Enlarge the SR, or use --yes to find out whether they fit without their zeros.';
  return { needs, shortage: [`${describeShortage('The disks take', all, space)}. ${advice}`] };
}
