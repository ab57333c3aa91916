/** The disks of another SR, as a person sees them before they are imported. */
import type { ForeignImage } from '../../formats/foreign/index.ts';
import { formatSize } from '../../src/size.ts';
import type { ImportTree, NewVolume } from '../../volume/import/form-trees.ts';
import type { ImportState } from '../../volume/import/import-state.ts';
import type { ImportPlan } from '../../volume/import/plan.ts';
import type { Column } from '../text/table.ts';

/** A disk with its snapshots, or what cannot be imported. */
interface ListedDisk {
  readonly name: string;
  /** Of the volume that it becomes. */
  readonly uuid: string | null;
  /** Bytes that its guest sees. */
  readonly size: bigint | null;
  /** Bytes that it takes with its snapshots; what several disks share is the first one's. */
  readonly used: bigint | null;
  readonly snapshots: number;
  readonly state: 'ready' | 'imported' | 'refused';
  /** Of one that is refused. */
  readonly why: string | null;
  /** What the volume will not have; null where it has all. */
  readonly without: string | null;
  /** How the image is read if its name and its content disagree. */
  readonly note: string | null;
}

/** Lists disks by their trees, and then what cannot be imported. */
export function listDisks({ trees, importStates, refused }: ImportPlan): readonly ListedDisk[] {
  return [
    ...trees.flatMap((tree) => listTree(tree, importStates)),
    ...refused.map(
      ({ name, why }): ListedDisk => ({
        name,
        uuid: null,
        size: null,
        used: null,
        snapshots: 0,
        state: 'refused',
        why,
        without: null,
        note: null,
      }),
    ),
  ];
}

/** The names of a tree's disks. */
export function namesOf({ volumes }: ImportTree): string {
  const names = volumes.filter((volume) => isOnTop(volume, volumes)).map(({ name }) => name);
  const more = names.length > 3 ? ` and ${names.length - 3} more` : '';
  return `${names.slice(0, 3).join(', ')}${more}`;
}

function listTree(
  { images, volumes }: ImportTree,
  importStates: ImportPlan['importStates'],
): readonly ListedDisk[] {
  const byFile = new Map(images.map((image) => [image.file, image]));
  const counted = new Set<ForeignImage>();
  /** What an image and all that it builds on take, each once. */
  const count = (image: ForeignImage | undefined): bigint => {
    if (image === undefined || counted.has(image)) return 0n;
    counted.add(image);
    return image.used + count(image.parent === undefined ? undefined : byFile.get(image.parent));
  };
  return volumes
    .filter((volume) => isOnTop(volume, volumes))
    .map((disk) => {
      const { key, name, source } = disk;
      const snapshots = volumes.filter(({ snapshotOf }) => snapshotOf === key);
      const members = [disk, ...snapshots];
      const used = members.reduce((total, member) => total + count(member.source), 0n);
      const listed = { name, uuid: key, size: source.size, used, snapshots: snapshots.length };
      const remarks = { without: describeInner(members), note: source.note ?? null };
      return { ...listed, ...sumUp(members, importStates), ...remarks };
    });
}

/** Snapshots within images stay behind: only the current state of an image is imported. */
function describeInner(members: readonly NewVolume[]): string | null {
  const count = members.reduce((sum, { chain }) => sum + (chain[0]?.innerSnapshots ?? 0), 0);
  if (count === 0) return null;
  return count === 1 ? 'the snapshot within its image' : `the ${count} snapshots within its images`;
}

/** What is to be said of a disk with its snapshots. */
function sumUp(
  [disk, ...snapshots]: readonly NewVolume[],
  importStates: ImportPlan['importStates'],
): Pick<ListedDisk, 'state' | 'why'> {
  const importStateOf = (volume: NewVolume | undefined): ImportState =>
    importStates.get(volume?.key ?? '') ?? 'missing';
  const own = importStateOf(disk);
  if (typeof own === 'object') return { state: 'refused', why: own.why };
  for (const snapshot of snapshots) {
    const importState = importStateOf(snapshot);
    if (typeof importState === 'object')
      return { state: 'refused', why: `${snapshot.name}: ${importState.why}` };
  }
  const isWhole = [disk, ...snapshots].every((member) => importStateOf(member) === 'imported');
  return { state: isWhole ? 'imported' : 'ready', why: null };
}

/** Whether it is a disk, or a snapshot whose disk is not there any more. */
function isOnTop({ snapshotOf }: NewVolume, volumes: readonly NewVolume[]): boolean {
  return !volumes.some(({ key }) => key === snapshotOf);
}

export const columns: readonly Column<ListedDisk>[] = [
  { title: 'NAME', value: ({ name }) => name, shrinks: 'text' },
  { title: 'SIZE', value: ({ size }) => (size === null ? '' : formatSize(size)), align: 'right' },
  { title: 'USED', value: ({ used }) => (used === null ? '' : formatSize(used)), align: 'right' },
  {
    title: 'SNAPSHOTS',
    value: ({ snapshots, state }) => (state === 'refused' ? '' : String(snapshots)),
    align: 'right',
  },
  {
    title: 'IMPORT',
    value: ({ state, why, without, note }) => {
      const result = why ?? (state === 'ready' ? 'ready' : 'is there already');
      const said = note === null ? result : `${result}, ${note}`;
      return without === null ? said : `${said}, in its current state, without ${without}`;
    },
    style: ({ state }) =>
      ({ ready: undefined, imported: 'good', refused: 'bad' })[state] as 'good' | undefined,
  },
];
