/**
 * Keeps our logins and logouts apart from those of sm. sm checks for a session, counts its SR and logs out in separate
 * steps, and locks only single runs of iscsiadm. So we wait until none of its calls runs, and hold that lock meanwhile.
 *
 * Source: sm 3.2.12, drivers/iscsilib.py (doexec_locked), drivers/lock.py and drivers/SRCommand.py.
 */
import { closeSync, constants, existsSync, mkdirSync, openSync } from 'node:fs';
import { dirname } from 'node:path';
import { hostPaths } from '../../src/host-paths.ts';
import { posix } from '../../src/posix/index.ts';
import { log } from '../../src/posix/log.ts';
import { listProcesses, readText } from '../../src/proc.ts';
import { waitUntil } from '../../src/wait.ts';

/** Milliseconds to wait for sm. Its plug takes about ten seconds, but minutes if a portal is dead. */
const timeout = 30_000;
const [F_RDLCK, F_UNLCK] = [0, 2];

/** Runs `body` while sm neither plugs, unplugs nor probes an iSCSI SR. Runs it anyway if sm stays busy. */
export async function withSmPaused<Result>(body: () => Promise<Result>): Promise<Result> {
  if (!existsSync(hostPaths.sm)) return await body();
  const file = `${hostPaths.smLocks}/iscsiadm/isciadm_running`;
  mkdirSync(dirname(file), { recursive: true });
  const fd = openSync(file, constants.O_RDONLY | constants.O_CREAT, 0o644);
  try {
    if (!(await waitUntil(() => tryPause(fd), { timeout, every: 200 }))) {
      log('warning', `sm has been busy with iSCSI for ${timeout / 1000} s; this call continues beside it.`);
    }
    return await body();
  } finally {
    closeSync(fd);
  }
}

/** Whether a call of sm runs that may be about to use a target. */
export function isSmCalling(iqn: string): boolean {
  const names = [`>${iqn.toLowerCase()}<`, '>*<'];
  return listRequests().some((request) => names.some((name) => request.toLowerCase().includes(name)));
}

// The lock is shared, so that our own calls do not wait for each other.
function tryPause(fd: number): boolean {
  if (posix().lockByte(fd, 0, F_RDLCK) !== 0) return false;
  if (listRequests().length === 0) return true;
  posix().lockByte(fd, 0, F_UNLCK);
  return false;
}

/** The requests of sm's running calls about iSCSI SRs. xapi passes each as an argument, in XML-RPC. */
function listRequests(): readonly string[] {
  if (!existsSync(hostPaths.sm)) return [];
  return listProcesses().flatMap((pid) => {
    const words = readText(`/proc/${pid}/cmdline`)?.split('\0') ?? [];
    const driver = words.findIndex((word) => word.startsWith(`${hostPaths.sm}/`) && /ISCSI/.test(word));
    const request = driver < 0 ? '' : (words[driver + 1] ?? '');
    return /<methodName>(?:sr_\w+|vdi_attach_from_config)</.test(request) ? [request] : [];
  });
}
