import { cancelJob, listJobs } from './jobs.ts';
import type { Qmp } from './qmp.ts';

/** Ends the job by which a process has merged images for an earlier version of the plugin. The child hides its work. */
export async function endMergeJob(qmp: Qmp): Promise<void> {
  const job = (await listJobs(qmp)).find(({ id }) => id.startsWith('merge-'));
  if (job === undefined) return;
  await cancelJob(qmp, job.id);
  await qmp.execute('job-dismiss', { id: job.id });
}
