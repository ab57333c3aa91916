/**
 * Lets the calls on a guest's disk wait for minutes.
 *
 * In a live migration, xenopsd suspends the guest, deactivates its disks, and activates them on the target. It
 * repeats no call, and shuts the VM down after an error (VM_migrate in xenops_server.ml of xen-api).
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { extendDeadlines } from '../../src/call/deadline.ts';
import { log } from '../../src/posix/log.ts';
import { isKind, PluginError } from '../../src/smapi/errors.ts';
import { ImageBusy } from '../images/image.ts';
import { isGuest } from './domains.ts';

/** Milliseconds. Longer than the fence of a host and the recovery of its locks. */
const defaultLimit = 300_000;
/** Milliseconds between two attempts. Each attempt also waits by itself. */
const pause = 20;

/** Whether an activation can succeed later without an admin. */
export function delaysActivation(error: PluginError): boolean {
  // A disk that this host is still stopping gives DeviceInUse.
  return error instanceof ImageBusy || isKind(error, 'LockTimeout', 'DeviceInUse');
}

/** Whether a release can succeed later without an admin. */
export function delaysRelease(error: PluginError): boolean {
  return isKind(error, 'LockTimeout', 'DeviceInUse', 'DiskUnresponsive');
}

/**
 * Repeats the work of a call for a guest while it fails for a temporary reason. Other domains get one attempt.
 * Between two attempts the call holds no lock, so that other calls can free space or stop the disk.
 *
 * @throws the error of the last attempt.
 */
export async function waitForGuest<T>(
  domain: string,
  isTemporary: (error: PluginError) => boolean,
  attempt: () => Promise<T>,
): Promise<T> {
  if (!isGuest(domain)) return await attempt();
  // Tests use a shorter limit.
  const limit = Number(process.env.GFS2_SR_GUEST_WAIT_MS ?? defaultLimit);
  const end = performance.now() + limit;
  extendDeadlines(limit);
  for (let isFirst = true; ; isFirst = false) {
    try {
      return await attempt();
    } catch (error) {
      if (!(error instanceof PluginError && isTemporary(error) && performance.now() < end)) throw error;
      if (isFirst) log('warning', `domain ${domain} waits for up to ${limit / 1000} s: ${error.message}`);
    }
    await sleep(pause);
  }
}
