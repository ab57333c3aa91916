/** Persistent reservations on the LUNs of a cluster, by which its hosts fence each other. */
export type { Key } from './commands.ts';
export { type ScsiDisk, withDisk } from './disk.ts';
export { type Contender, fenceOnLun, takeFromLun } from './duel.ts';
export { forgetFence, type Place } from './fence-notes.ts';
export { KernelPath } from './kernel-path.ts';
export type { LunPath, ScsiAnswer } from './lun-path.ts';
export {
  countRegistrations,
  findRegistered,
  leaveLun,
  preempt,
  type Registrations,
  readRegistrations,
  register,
  registerAll,
  requireAllPaths,
  reserve,
  unregister,
} from './registrations.ts';
