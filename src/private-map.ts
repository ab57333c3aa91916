/** Keeps LVM away from our devices of device-mapper, without a setting on the host. */
import { createHash } from 'node:crypto';

/**
 * The uuid for a new map. LVM takes a uuid with its prefix and more than 68 characters for an internal device, and
 * never opens that (device_is_usable in lib/activate/dev_manager.c of lvm2 2.02.180 and 2.03.16).
 */
export function privateUuid(name: string): string {
  return `LVM-${createHash('sha256').update(name).digest('hex')}-gfs2sr`;
}
