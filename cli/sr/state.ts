/** Finds the state of attached SRs. */
import type { ActiveDisk } from '../../datapath/running/index.ts';
import { mountOf } from '../../src/mounts.ts';
import { formatSize } from '../../src/size.ts';
import { type AttachedSr, findAttached, listAttached } from '../../volume/attached/attached.ts';
import {
  describeArrayWarning,
  describeFreeSpace,
  describeLostDisks,
  listDisksOf,
} from '../../volume/health/running-disks.ts';
import { describeDroppedFlushes } from '../../volume/health/write-cache.ts';
import type { Space } from '../../volume/providers/index.ts';
import { depthLimit } from '../../volume/trees/depth.ts';
import type { Problem } from '../problems/index.ts';
import { type Answers, ask } from '../queries/index.ts';

/** The state of an attached SR. */
export interface SrState {
  readonly sr: AttachedSr;
  /** `Healthy`, or the kind of the failure. */
  readonly state: string;
  /** Undefined if it is unknown. For an unreachable SR, the last known sizes. */
  readonly space: Space | undefined;
  /** The disks that run on this host. */
  readonly disks: readonly ActiveDisk[];
  /** Undefined if it is unknown. */
  readonly garbage: { readonly mergeable: number; readonly depth: number } | undefined;
  readonly problems: readonly Problem[];
}

/** Warn if less than a tenth of the SR is free. */
const warningPart = 10n;
/** Warn if a chain has this many images, because it is close to the limit. */
const deep = depthLimit - 5;

/** Finds the state of some SRs. Takes only a few seconds, even if their storage hangs. */
export async function findStates(srs: readonly AttachedSr[]): Promise<readonly SrState[]> {
  const answers = await ask(['storage', 'garbage'], srs);
  return srs.map((sr, index) => stateOf(sr, answers[index] as Answers<'storage' | 'garbage'>));
}

function stateOf(sr: AttachedSr, { storage, garbage }: Answers<'storage' | 'garbage'>): SrState {
  const found = 'found' in storage ? storage.found : undefined;
  const isUsable = found?.usable === true;
  const space = found === undefined || found.space.total === 0n ? undefined : found.space;
  const disks = listDisksOf(sr);
  const problems = [
    problem('lost-disk', describeLostDisks(sr)),
    ...(found === undefined || !isUsable
      ? [problem('storage', found === undefined ? sentenceOf(storage) : found.health[1])]
      : [...spaceProblems(sr, found.space), problem('paths', found.health[1])]),
    // If the storage fails, its own problem is enough.
    isUsable ? catalogProblem(garbage) : undefined,
    ...('found' in garbage ? garbage.found.faults : []),
    problem('write-cache', describeDroppedFlushes(mountOf(sr.path), disks)),
  ];
  const isOutdated = 'found' in garbage && garbage.found.outdated !== undefined;
  const state = 'found' in storage ? storage.found.health[0] : storage.failure;
  return {
    sr,
    state: state === 'Healthy' && isOutdated ? 'Outdated' : state,
    space,
    disks,
    garbage: 'found' in garbage ? garbage.found : undefined,
    problems: problems.flatMap((each) => (each === undefined ? [] : [{ ...each, sr: sr.uuid }])),
  };
}

function problem(kind: Problem['kind'], sentence: string | undefined): Problem | undefined {
  return sentence === undefined || sentence === '' ? undefined : { kind, sentence };
}

function sentenceOf(answer: object): string | undefined {
  return 'sentence' in answer ? String(answer.sentence) : undefined;
}

function spaceProblems(sr: AttachedSr, space: Space): readonly (Problem | undefined)[] {
  const full = describeFreeSpace(sr, space);
  if (full !== undefined) return [problem('full', full)];
  const warning = problem('nearly-full', describeArrayWarning(sr));
  if (space.free * warningPart >= space.total) return [warning];
  return [
    warning,
    problem(
      'nearly-full',
      `Only ${formatSize(space.free)} of ${formatSize(space.total)} are free. Before the SR is full, disks that write are paused. Destroy snapshots or volumes, or grow the SR.`,
    ),
  ];
}

function catalogProblem(garbage: Answers<'garbage'>['garbage']): Problem | undefined {
  if ('found' in garbage) {
    const { depth, outdated } = garbage.found;
    if (outdated !== undefined) return problem('catalog', outdated);
    return depth < deep
      ? undefined
      : problem(
          'garbage',
          `A volume has a chain of ${depth} images. With ${depthLimit} images, it cannot have new snapshots. Destroy some of its snapshots, and run gfs2-sr gc run on the host that runs its disk.`,
        );
  }
  const { failure, sentence } = garbage;
  if (failure === 'LockTimeout') return problem('unknown', `Its catalog is busy: ${sentence}`);
  return problem(failure === 'Silent' ? 'storage' : 'catalog', sentence);
}

/** The attached SRs with damaged records. */
export function findDamagedRecords(): readonly Problem[] {
  return listAttached().flatMap((uuid) => {
    if (findAttached(uuid) !== undefined || !listAttached().includes(uuid)) return [];
    const sentence = "This host's record of the SR is damaged; attach it again (xe pbd-unplug and pbd-plug).";
    return [{ kind: 'catalog', sr: uuid, sentence } as const];
  });
}
