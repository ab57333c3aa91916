/** The points at which a test can kill a merge. */
import { faultPoint } from '../../src/fault-point.ts';

/**
 * The fault points in order, by the way in which the merge ends; see docs/internals/images.md. Each is named after
 * the step before it.
 */
export const mergeFaultPoints = {
  replace: [
    'merge.recorded',
    'merge.begun',
    'merge.written',
    'merge.switching',
    'merge.renamed',
    'merge.rows',
  ],
  move: [
    'merge.recorded',
    'merge.begun',
    'merge.written',
    'merge.frozen',
    'merge.rows',
    'merge.rebased',
    'merge.rebased-2',
    'merge.marked',
    'merge.removed',
  ],
} as const;

/**
 * The same below a running disk, by image format. They include the steps of the process of the disk
 * (datapath/qemu/merging.ts, datapath/tapdisk/control.ts).
 */
export const runningMergeFaultPoints = {
  qcow2: [
    'merge.recorded',
    'merge.begun',
    'merge.written',
    'live-merge.opened',
    'live-merge.switched',
    'live-merge.closed',
    'merge.switching',
    'merge.renamed',
    'merge.rows',
  ],
  /** Of a qcow2 image into a raw one. */
  raw: [
    'merge.written',
    'live-merge.opened',
    'live-merge.switched',
    'merge.frozen',
    'merge.rows',
    'merge.rebased',
    'merge.marked',
    'merge.removed',
  ],
  vhd: [
    'merge.recorded',
    'merge.begun',
    'merge.writing',
    'merge.written',
    'merge.switching',
    'merge.renamed',
    'merge.rows',
    'live.paused',
    'live-merge.reopened',
  ],
} as const;

/** Kills this process if a test has chosen this fault point. */
export function stopAt(step: string, index = 0): void {
  faultPoint(`merge.${step}${index === 0 ? '' : `-${index + 1}`}`);
}
