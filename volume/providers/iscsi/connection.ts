import type { KernelTarget, Session } from '../../../scsi/sessions/index.ts';
import type { LunConnection } from '../driver/transport.ts';

/** Milliseconds for the kernel to find the LUN after login. Some arrays are slow. */
const pathTimeout = 45_000;

/**
 * Connects a LUN by sessions of the kernel with all portals of its targets.
 *
 * @param isFirst whether this host has no sessions for the LUN yet.
 */
export function connectBySessions(
  targets: readonly KernelTarget[],
  scsiId: string,
  isFirst: boolean,
): LunConnection {
  const iqns = targets.map(({ iqn }) => iqn);
  const made: Session[] = [];
  return {
    async open(onReached) {
      const { blockDevice, logIn, waitForPaths } = await import('../../../scsi/sessions/index.ts');
      const logins = await Promise.allSettled(targets.map((target) => logIn(target, scsiId)));
      const done = logins.flatMap((login) => (login.status === 'fulfilled' ? [login.value] : []));
      const failed = logins.flatMap((login) => (login.status === 'rejected' ? [login.reason as Error] : []));
      made.push(...done.flatMap((login) => login.made));
      if (done.length === 0) throw failed[0];
      onReached();
      const paths = await waitForPaths(iqns, scsiId, pathTimeout);
      const device = await blockDevice(scsiId, paths);
      const warnings = [
        ...failed.map(({ message }) => message),
        ...done.flatMap(({ failures }) => failures.map(({ sentence }) => sentence)),
      ];
      return { paths, device, warnings };
    },
    async undo() {
      const { logOut, release } = await import('../../../scsi/sessions/index.ts');
      if (isFirst) await release(iqns, scsiId);
      else await logOut(made, scsiId);
    },
  };
}
