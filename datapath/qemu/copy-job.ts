/**
 * The jobs by which a disk's process copies the disk to an NBD server while its guest runs. A job reads the
 * node that is served, so changes of the images below do not affect it.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { waitsFor } from '../../src/call/deadline.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import {
  type CopyOutcome,
  type CopyRecord,
  type CopyState,
  findCopy,
  listCopies,
  parseCopyId,
  writeCopy,
} from '../disks/copies.ts';
import { processPaths } from '../disks/paths.ts';
import type { RemoteExport } from '../disks/remote-export.ts';
import { frontNode } from './block-nodes.ts';
import { hasFront, sizeOfNode } from './graph.ts';
import { cancelJob, findJob, type Job, listJobs, waitUntilConcluded } from './jobs.ts';
import { type ServedDisk, withLiveDisk } from './live-disk.ts';
import { isStopped } from './pausing.ts';
import { type Qmp, QmpRefusal, withQmp } from './qmp.ts';

/** Milliseconds for the server to appear, because the caller may start it at the same time. */
const connectLimit = 10_000;
/** Milliseconds between two attempts to connect. */
const connectPause = 200;
/**
 * Milliseconds after which a failed connection counts as a silent server. silent-servers.cc closes such
 * connections, and QEMU reports that as the end of the server.
 */
const answerLimit = 19_000;
/** Milliseconds for a copy to end. Longer than the limit for silent servers. */
const endLimit = 45_000;

/**
 * The states of a job whose target equals the disk (qapi/job.json): copying new writes, paused for a moment,
 * or about to end.
 */
const completeStates = ['ready', 'standby', 'waiting', 'pending', 'concluded'];
const unknownJob = 'the process of the disk knows nothing of it';

/**
 * Starts a copy.
 *
 * @throws PluginError `CopyUnderWay` if another copy is running, `CopyFailed`, `TargetTooSmall`,
 * `DiskUnresponsive`.
 */
export async function beginCopy(disk: ServedDisk, copy: CopyRecord, remote: RemoteExport): Promise<void> {
  await withLiveDisk(disk, async (qmp) => {
    if (!(await hasFront(qmp))) throw ofEarlierVersion(disk);
    await cancelOldCopies(disk, qmp, copy);
    const target = targetNode(copy);
    await connect(qmp, target, remote);
    try {
      const [wanted, found] = [await sizeOfNode(qmp, frontNode), await sizeOfNode(qmp, target)];
      if (found < wanted) throw tooSmall(disk, wanted, found);
      await qmp.execute('blockdev-mirror', {
        'job-id': copy.id,
        device: frontNode,
        target,
        sync: 'full',
        // A guest's write completes only after it has reached the target, so the guest never gets ahead of
        // the copy.
        'copy-mode': 'write-blocking',
        'auto-dismiss': false,
      });
    } catch (error) {
      await close(qmp, copy);
      throw error instanceof QmpRefusal ? copyFailed(disk, error.message) : error;
    }
  });
}

/** The state of a copy whose disk runs. Records the outcome of a copy that has ended. */
export async function pollCopy(copy: CopyRecord): Promise<CopyState> {
  // A stopped process would answer only after it resumes.
  if (isStopped(copy.pid)) return { state: 'running' };
  return await withLiveDisk(diskOf(copy), async (qmp) => {
    // Copies end only through this connection, and QEMU serves one connection at a time.
    const outcome = findCopy(copy.id)?.outcome;
    if (outcome !== undefined) return outcome;
    const found = stateOf(await findJob(qmp, copy.id));
    const isOver =
      found.state === 'failed' || (found.state === 'complete' && parseCopyId(copy).kind === 'copy');
    return isOver ? await finish(qmp, copy) : found;
  });
}

/** Cancels a copy. Its outcome is a failure. */
export async function cancelCopy(copy: CopyRecord): Promise<void> {
  waitsFor(`the copy of the image ${copy.path} to end`, endLimit);
  await withQmp(processPaths(parseCopyId(copy).key).qmp, endLimit, async (qmp) => {
    if (findCopy(copy.id)?.outcome === undefined) await cancel(qmp, copy, 'it was cancelled');
  });
}

/**
 * Ends the copies of a disk after its last write. A complete mirror still receives the last writes. All other
 * copies have failed.
 *
 * @param limit milliseconds for that.
 */
export async function endCopies(disk: ServedDisk, limit = endLimit): Promise<void> {
  if (copiesUnderWay(disk).length === 0) return;
  waitsFor(`the copies of the image ${disk.path} to end`, endLimit);
  await withQmp(processPaths(disk.key).qmp, limit, async (qmp) => {
    for (const copy of copiesUnderWay(disk)) await endCopy(qmp, copy);
  });
}

async function endCopy(qmp: Qmp, copy: CopyRecord): Promise<void> {
  const { state } = stateOf(await findJob(qmp, copy.id));
  if (state === 'running') await cancel(qmp, copy, 'the disk was released before the copy was complete');
  else await finish(qmp, copy);
}

/** Ends a copy. A complete copy first receives the last writes. */
async function finish(qmp: Qmp, copy: CopyRecord): Promise<CopyOutcome> {
  // This completes a job whose target equals the disk, and the disk keeps its image (qapi/block-core.json). A
  // failed job has already ended.
  await qmp.execute('block-job-cancel', { device: copy.id }).catch(ignoreRefusal);
  const job = await waitUntilConcluded(qmp, copy.id);
  const outcome: CopyOutcome =
    job !== undefined && job.error === undefined
      ? { state: 'complete' }
      : { state: 'failed', failure: job?.error ?? unknownJob };
  writeCopy({ ...copy, outcome });
  await close(qmp, copy);
  return outcome;
}

/**
 * Cancels complete copies, because xapi has given up such a mirror. Also cleans up failed ones.
 *
 * @throws PluginError `CopyUnderWay` if a copy is still running.
 */
async function cancelOldCopies(disk: ServedDisk, qmp: Qmp, next: CopyRecord): Promise<void> {
  for (const copy of copiesUnderWay(disk)) {
    if (copy.id === next.id) continue;
    if (stateOf(await findJob(qmp, copy.id)).state === 'running') throw underWay(disk, copy);
    await cancel(qmp, copy, 'another one took its place');
  }
}

/** The copies of a disk's process that have no outcome yet. */
export function copiesUnderWay({ key, pid }: ServedDisk): readonly CopyRecord[] {
  return listCopies(key).filter((copy) => copy.outcome === undefined && copy.pid === pid);
}

/** Whether a disk's process runs a copy. */
export async function isCopying(qmp: Qmp): Promise<boolean> {
  return (await listJobs(qmp)).some(({ id, status }) => /^(copy|mirror)-/.test(id) && status !== 'concluded');
}

async function cancel(qmp: Qmp, copy: CopyRecord, failure: string): Promise<void> {
  await cancelJob(qmp, copy.id);
  writeCopy({ ...copy, outcome: { state: 'failed', failure } });
  await close(qmp, copy);
}

function stateOf(job: Job | undefined): CopyState {
  if (job === undefined || job.error !== undefined)
    return { state: 'failed', failure: job?.error ?? unknownJob };
  if (completeStates.includes(job.status)) return { state: 'complete' };
  return { state: 'running', progress: job['current-progress'] / Math.max(1, job['total-progress']) };
}

/** Connects to a server. Tries again for a while, because the server may be starting. */
async function connect(qmp: Qmp, node: string, remote: RemoteExport): Promise<void> {
  const options = { driver: 'nbd', 'node-name': node, discard: 'unmap', ...remote };
  for (const end = performance.now() + connectLimit; ; await sleep(connectPause)) {
    const start = performance.now();
    try {
      await qmp.execute('blockdev-add', options);
      return;
    } catch (error) {
      if (!(error instanceof QmpRefusal)) throw error;
      const isAbsent = /No such file|refused/.test(error.message);
      if (!isAbsent || performance.now() >= end) {
        throw new PluginError(
          'CopyFailed',
          `The NBD server that a disk is to be copied to ${describeFailure(error.message, performance.now() - start)}.`,
          { cause: error },
        );
      }
    }
  }
}

/** @param waited how long the server had to answer, in milliseconds. */
function describeFailure(message: string, waited: number): string {
  if (waited >= answerLimit) return 'did not answer within 20 s. Check its host, and try again';
  // xapi answers "HTTP" instead of NBD's magic if the target disk does not run.
  if (message.includes('0x48545450')) return 'has ended, as xapi reports. Check its host, and try again';
  return `cannot be used: ${message}`;
}

/** Removes the job of an ended copy, and closes the connection to its server. */
async function close(qmp: Qmp, copy: CopyRecord): Promise<void> {
  await qmp.execute('job-dismiss', { id: copy.id }).catch(ignoreRefusal);
  await qmp.execute('blockdev-del', { 'node-name': targetNode(copy) }).catch(ignoreRefusal);
}

function ignoreRefusal(error: unknown): void {
  if (!(error instanceof QmpRefusal)) throw error;
}

/** The node of the server that receives a copy. Names of nodes have at most 31 characters. */
function targetNode({ id }: CopyRecord): string {
  return `target-${id.slice(-8)}`;
}

function diskOf(copy: CopyRecord): ServedDisk {
  return { key: parseCopyId(copy).key, path: copy.path, pid: copy.pid };
}

function ofEarlierVersion({ path }: ServedDisk): PluginError {
  return new PluginError(
    'CopyUnsupported',
    `The running disk of the image ${path} was started by an earlier version, which cannot copy it. Shut down its VM, and start it again.`,
  );
}

function underWay({ path }: ServedDisk, { id }: CopyRecord): PluginError {
  return new PluginError(
    'CopyUnderWay',
    `The disk of the image ${path} is being copied already (${id}). Wait for that, or stop it by Data.cancel.`,
  );
}

function tooSmall({ path }: ServedDisk, wanted: number, found: number): PluginError {
  return new PluginError(
    'TargetTooSmall',
    `The disk of the image ${path} has ${wanted} bytes, and the target has ${found}. Use a volume of the same size.`,
  );
}

function copyFailed({ path }: ServedDisk, why: string): PluginError {
  return new PluginError('CopyFailed', `The disk of the image ${path} cannot be copied: ${why}.`);
}
