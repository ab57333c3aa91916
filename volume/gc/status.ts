/** The garbage of SRs, and the pending tasks of this host. */
import { type AttachedSr, findAttached, listAttached } from '../attached/attached.ts';
import { measureDepth } from '../catalog/images.ts';
import { type ImageFault, listImageFaults } from '../health/image-faults.ts';
import { readCatalog } from '../store/catalog.ts';
import { describeOutdated } from '../store/refuse-outdated.ts';
import { findTask, isPending, listTasks } from '../tasks/record.ts';
import { hasGrown, listWork } from './work.ts';

/** The garbage of an SR. */
export interface Garbage {
  /** The number of images to merge. They may be in use. The leaf of a running disk counts once it has grown. */
  readonly mergeable: number;
  /** The number of images in the longest chain. */
  readonly depth: number;
  /**
   * A sentence that tells to upgrade the SR, because nothing can be merged before. Undefined if the SR has the latest
   * format.
   */
  readonly outdated: string | undefined;
  readonly faults: readonly ImageFault[];
}

/** A task of this host that has not ended. */
export interface PendingTask {
  readonly id: string;
  readonly sr: string;
  /** The operation, such as `collect garbage`. */
  readonly what: string;
  /** From 0 to 1. */
  readonly progress: number;
}

/** Milliseconds to wait for the lock of a catalog. */
const timeout = 2_000;

/**
 * Counts the garbage of an SR.
 *
 * @param timeout milliseconds to wait for the lock of its catalog.
 * @throws as readCatalog.
 */
export async function measureGarbage(sr: AttachedSr, timeout: number): Promise<Garbage> {
  return await readCatalog(
    sr,
    ({ database, format }) => {
      const { merges, leaves } = listWork(database, sr.path);
      return {
        mergeable: merges.length + leaves.filter((leaf) => hasGrown(sr.path, leaf)).length,
        depth: measureDepth(database),
        outdated: describeOutdated(sr, format),
        faults: listImageFaults(database, sr),
      };
    },
    { timeout },
  );
}

/** Lists the tasks of this host that have not ended. */
export function listPendingTasks(): readonly PendingTask[] {
  return listTasks().flatMap((id) => {
    const found = findTask(id);
    if (found === undefined || !isPending(found.task)) return [];
    return [{ id, sr: found.sr, what: found.what, progress: Number(found.task.state[1]) }];
  });
}

/** Describes the garbage of each attached SR and the progress of each pending task, one per line. */
export async function describeGarbage(): Promise<readonly string[]> {
  const srs = await Promise.all(
    listAttached().map(async (uuid) => {
      const sr = findAttached(uuid);
      if (sr === undefined) return `${uuid}: gone`;
      try {
        const { mergeable, depth, outdated } = await measureGarbage(sr, timeout);
        const when = outdated === undefined ? '' : ' once the SR is upgraded';
        return `${uuid}: ${mergeable} images to merge${when}, the longest chain has ${depth}`;
      } catch (error) {
        return `${uuid}: ${error instanceof Error ? error.name : 'failed'}`;
      }
    }),
  );
  const tasks = listPendingTasks().map(
    ({ id, sr, what, progress }) => `${sr}: task ${id} (${what}) is at ${Math.floor(progress * 100)} %`,
  );
  return [...srs, ...tasks];
}
