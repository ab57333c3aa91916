/**
 * The files of a running disk's process, in `<run>/disk/<key>/`:
 *
 *   alive     kept open by the process, which identifies it
 *   nbd       the socket of the disk
 *   qmp       the control socket of the process
 *   log       the output of the process
 *   growing   exists while a call grows the disk, which is not served for a moment then
 *   may-fail  exists in that moment, after all writes of the disk's users: writes without space then fail at once
 *   switching exists while a call moves the disk's map from or to a loop device
 *   no-trims  exists if the disk builds on a preallocated image: its merges would write trimmed space, and its backups would read it
 *   paused    exists while the disk is paused, because its storage is full
 *   hang-up   a pipe: opening it makes the process end the connections of its clients, and rename it to hung-up
 *   limits    requests and bytes a second, 0 for no limit
 *   lifted    the uptime until which the limits do not apply
 *   caches    the memory for the tables of its images; see cache-budget.ts
 *   devices   NBD devices that replaced the disk's first one when it grew
 */
import { join } from 'node:path';
import { hostPaths } from '../../src/host-paths.ts';

export interface ProcessPaths {
  readonly folder: string;
  readonly alive: string;
  readonly nbd: string;
  readonly qmp: string;
  readonly log: string;
  readonly growing: string;
  readonly switching: string;
  readonly mayFail: string;
  readonly noTrims: string;
  readonly paused: string;
  readonly hangUp: string;
  readonly hungUp: string;
  readonly limits: string;
  readonly lifted: string;
  readonly caches: string;
  readonly devices: string;
}

/** For an image's key. */
export function processPaths(key: string): ProcessPaths {
  const folder = join(hostPaths.run, 'disk', key);
  return {
    folder,
    alive: join(folder, 'alive'),
    nbd: join(folder, 'nbd'),
    qmp: join(folder, 'qmp'),
    log: join(folder, 'log'),
    growing: join(folder, 'growing'),
    switching: join(folder, 'switching'),
    mayFail: join(folder, 'may-fail'),
    noTrims: join(folder, 'no-trims'),
    paused: join(folder, 'paused'),
    hangUp: join(folder, 'hang-up'),
    hungUp: join(folder, 'hung-up'),
    limits: join(folder, 'limits'),
    lifted: join(folder, 'lifted'),
    caches: join(folder, 'caches'),
    devices: join(folder, 'devices'),
  };
}
