/** Sets corosync's priorities while it runs. Its unit or corosync.conf would change them only at the next boot of each host. */
import { writeFileSync } from 'node:fs';
import { constants, setPriority } from 'node:os';
import { getSystemErrorMessage } from 'node:util';
import { posix } from '../src/posix/index.ts';
import { log } from '../src/posix/log.ts';
import { listFolder, programName, readText, spareFromOomKiller } from '../src/proc.ts';

/** The same as the monitor's and dlm_controld's, so a busy host does not delay the token. */
const nice = -10;

/** Does nothing if corosync does not run. */
export function setCorosyncPriorities(pidFile = '/run/corosync.pid'): void {
  const pid = Number(readText(pidFile));
  if (programName(pid) !== 'corosync') return;
  // It is among the largest processes of dom0, and its death resets the host.
  const refusal = spareFromOomKiller(pid, 'never');
  if (refusal !== undefined) log('warning', `the kernel may kill corosync when memory runs out: ${refusal}`);
  const errors = listFolder(`/proc/${pid}/task`).map((thread) => leaveRealTime(Number(thread)));
  const error = errors.find((errno) => errno !== 0 && errno !== constants.errno.ESRCH);
  if (error !== undefined)
    log('warning', `corosync keeps its real-time priority: ${getSystemErrorMessage(-error)}`);
  raiseSession(pid);
}

/**
 * corosync leaves its slice on XCP-ng. The kernel then gives each session an equal share of the processors, whatever the nice of
 * its threads (autogroup, sched(7)).
 */
function raiseSession(pid: number): void {
  try {
    writeFileSync(`/proc/${pid}/autogroup`, String(nice), { flag: 'r+' });
  } catch (error) {
    const { code = '', message } = error as NodeJS.ErrnoException;
    // The kernel has no autogroup, or corosync has ended.
    if (!['ENOENT', 'ESRCH'].includes(code))
      log('warning', `corosync gets no larger share of the processors: ${message}`);
  }
}

/**
 * corosync spins if a request arrives while its hosts synchronize, until they have finished (libqb,
 * qb_ipcs_dispatch_connection_request). In real time, that stops all other work of its processor: the heartbeats, and the kernel's
 * network threads that corosync itself waits for.
 *
 * @returns 0 or the errno.
 */
function leaveRealTime(thread: number): number {
  try {
    setPriority(thread, nice);
  } catch (error) {
    return -(error as { readonly info: { readonly errno: number } }).info.errno;
  }
  return posix().setRealTime(thread, false);
}
