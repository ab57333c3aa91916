/** How xapi itself opens a disk in dom0, for example to export or copy it. */
import { existsSync } from 'node:fs';
import { isDom0Plug } from './dom0-plugs.ts';
import type { Disk, DiskDriver, Implementation } from './driver.ts';

/** xapi connects an NBD server with this program, which runs the host's nbd-client. */
const manager = '/opt/xensource/libexec/nbd_client_manager.py';
const clients = ['/usr/sbin/nbd-client', '/sbin/nbd-client', '/usr/bin/nbd-client'];

const hasTools = (): boolean => existsSync(manager) && clients.some((client) => existsSync(client));

type Driver = Pick<DiskDriver<never, never>, 'isCutByNbdClient'>;

/** Whether xapi can connect a disk's NBD server on this host, and then sees the whole disk. */
export function canXapiConnectNbd(driver: Driver, disk: Disk, hasClient = hasTools): boolean {
  return hasClient() && driver.isCutByNbdClient?.(disk) !== true;
}

/**
 * Selects the implementations that xapi gets for a domain.
 *
 * xapi prefers a block device to an NBD server. But it can ask only an NBD server for the holes of the disk
 * (get_nbd_device in xapi_vdi_helpers.ml). With a block device, an export reads the whole virtual size, and a
 * copy allocates all of it.
 */
export function implementationsFor(
  domain: string,
  all: readonly Implementation[],
  canConnectNbd: () => boolean,
): readonly Implementation[] {
  const hasServer = all.some(([kind]) => kind === 'Nbd');
  if (!hasServer || needsDevice(domain, canConnectNbd)) return all;
  return all.filter(([kind]) => kind !== 'BlockDevice');
}

/** Whether a domain uses the block device of a disk that also has an NBD server. */
export function needsDevice(domain: string, canConnectNbd: () => boolean): boolean {
  return !isDom0Plug(domain) || !canConnectNbd();
}
