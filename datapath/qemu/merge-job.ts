/**
 * The job by which a running disk's process merges two images below the disk. Its ID contains the child's
 * name.
 */
import { basename } from 'node:path';
import { faultPoint } from '../../src/fault-point.ts';
import { cancelJob, type Job, listJobs } from './jobs.ts';
import type { Qmp } from './qmp.ts';

const prefix = 'merge-';

/** The ID of the job that merges an image into its parent. */
export function mergeJobOf(child: string): string {
  return `${prefix}${basename(child)}`;
}

/**
 * The current merge of a process: a running one, or an ended one that was not dismissed yet. There is at most
 * one.
 */
export async function findMerge(qmp: Qmp): Promise<Job | undefined> {
  return (await listJobs(qmp)).find(({ id }) => id.startsWith(prefix));
}

/** Cancels a running merge. A later merge continues its work. */
export async function cancelMerge(qmp: Qmp): Promise<void> {
  const job = await findMerge(qmp);
  if (job !== undefined) await cancelJob(qmp, job.id);
}

/** Dismisses a merge that has ended. Returns the merge that still runs, if any. */
export async function forgetMerge(qmp: Qmp): Promise<Job | undefined> {
  const job = await findMerge(qmp);
  if (job?.status !== 'concluded') return job;
  await qmp.execute('job-dismiss', { id: job.id });
  faultPoint('live-merge.dismissed');
  return undefined;
}
