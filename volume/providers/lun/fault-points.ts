/** The steps at which tests stop the calls for SRs on LUNs, as `kill -9` would. */
import { faultPoint } from '../../../src/fault-point.ts';

/** The steps of each call in their order, named after the last completed step. */
export const lunFaultPoints = {
  create: [
    'create.claimed',
    'create.noted',
    'create.logged-in',
    'create.checked',
    'create.cleared',
    'create.formatted',
    'create.reclaimed',
    'create.named',
    'create.mounted',
    'create.made',
    'create.unmounted',
    'create.committed',
    'create.released',
  ],
  adopt: ['adopt.taken', 'adopt.renamed', 'adopt.labelled'],
  fsck: ['fsck.connected', 'fsck.blocked', 'fsck.repaired', 'fsck.labelled', 'fsck.unblocked'],
  attach: [
    'attach.noted',
    'attach.logged-in',
    'attach.checked',
    'attach.guarded',
    'attach.mounted',
    'attach.registered',
  ],
  detach: ['detach.noted', 'detach.unregistered', 'detach.unmounted', 'detach.released'],
  destroy: [
    'destroy.marked',
    'destroy.labelled',
    'destroy.unmounted',
    'destroy.superblock-wiped',
    'destroy.label-wiped',
    'destroy.released',
  ],
  grow: ['grow.recorded', 'grow.grown', 'grow.labelled'],
} as const;

type Points = typeof lunFaultPoints;

/** Kills this process if a test has chosen this step. */
export function stopAt(name: Points[keyof Points][number]): void {
  faultPoint(name);
}
