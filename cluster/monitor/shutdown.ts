/** The monitor's last steps when its host shuts down. */
import { setTimeout as sleep } from 'node:timers/promises';
import { log } from '../../src/posix/log.ts';
import type { HighAvailability } from '../ha/index.ts';
import type { Luns } from './luns.ts';

/** Milliseconds for all LUNs. A silent array must not delay the shutdown until the watchdog acts. */
const timeout = 10_000;

/**
 * Leaves high availability, and releases the LUNs that systemd has unmounted. xapi does not detach an SR with protected VMs from a host
 * that is still enabled, as at `poweroff`. With the registrations of such hosts left, the last host would suspend its writes.
 *
 * @param removeDevice rejects if this host can still write to the LUN.
 */
export async function leaveAtShutdown(
  luns: Luns,
  ha: HighAvailability | undefined,
  removeDevice: (scsiId: string) => Promise<void>,
): Promise<void> {
  await ha?.leave();
  const releases = luns.list.map(async ({ scsiId }) => {
    try {
      await removeDevice(scsiId);
      await luns.release(scsiId);
    } catch (error) {
      log('warning', `this host stays registered on the LUN ${scsiId}: ${(error as Error).message}`);
    }
  });
  if ((await Promise.race([Promise.all(releases), sleep(timeout, 'late', { ref: false })])) !== 'late')
    return;
  for (const { scsiId } of luns.list)
    log(
      'warning',
      `this host may stay registered on the LUN ${scsiId}: its release took over ${timeout / 1000} s`,
    );
}
