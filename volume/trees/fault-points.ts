/** The points at which a test can kill a change of images. */
import { faultPoint } from '../../src/fault-point.ts';

/** The fault points of each call, in order. Each is named after the step before it. */
export const imageFaultPoints = {
  create: ['create.intent', 'create.made', 'create.rows'],
  snapshot: ['snapshot.intent', 'snapshot.made', 'snapshot.frozen', 'snapshot.rows'],
  clone: ['clone.intent', 'clone.made', 'clone.made-2', 'clone.frozen', 'clone.rows'],
  revert: ['revert.intent', 'revert.made', 'revert.frozen', 'revert.rows', 'revert.removed'],
  destroy: ['destroy.rows', 'destroy.removed', 'destroy.removed-2'],
  data_destroy: ['data_destroy.rows', 'data_destroy.removed'],
  resize: ['resize.intent', 'resize.grown'],
  copy: ['copy.intent', 'copy.made', 'copy.filled', 'copy.rows'],
  compose: ['compose.intent', 'compose.frozen', 'compose.rows', 'compose.rebased', 'compose.removed'],
} as const;

/** The same for calls on a running disk. They include the steps of its process (datapath/qemu/prepare-image.ts). */
export const runningFaultPoints = {
  'live-snapshot': ofRunning('live-snapshot'),
  'live-clone': ofRunning('live-clone'),
  'live-freeze': ofRunning('live-freeze'),
  'live-resize': [
    'live-resize.intent',
    'live-resize.held',
    'live-resize.unserved',
    'live-resize.resized',
    'live-resize.served',
    'live-resize.connected',
    'live-resize.grown',
  ],
} as const;

/** The same for a raw disk. They include the steps of datapath/kernel-path/. */
export const rawFaultPoints = {
  snapshot: [
    'live-snapshot.intent',
    'live-snapshot.made',
    'kernel.started',
    'kernel.connected',
    'live-snapshot.frozen',
    'live-snapshot.committed',
    'kernel.handed-over',
    'kernel.suspended',
    'kernel.loaded',
    'kernel.led',
    'kernel.unbound',
    'live-snapshot.rows',
  ],
  /** Of garbage collection, which returns the disk to the kernel. */
  return: [
    'merge.written',
    'live-merge.switched',
    'merge.rows',
    'merge.rebased',
    'return.made',
    'kernel.bound',
    'kernel.held',
    'return.written',
    'return.emptied',
    'kernel.led',
    'return.switched',
    'return.rows',
    'kernel.disconnected',
  ],
  resize: ['live-resize.resized', 'live-resize.loop-grown'],
} as const;

/** The fault points of live-resize in datapath/nbd/remap.ts. It runs if the disk has a block device. */
export const remapFaultPoints = ['live-resize.next-connected', 'live-resize.resumed'] as const;

function ofRunning(call: string): readonly string[] {
  return [
    `${call}.intent`,
    `${call}.made`,
    'live.opened',
    `${call}.committed`,
    `${call}.renamed`,
    'live.switched',
    `${call}.rows`,
  ];
}

/** Those of gfs2-sr volume convert. */
export const convertFaultPoints = [
  'convert.intent',
  'convert.made',
  'convert.filled',
  'convert.frozen',
  'convert.rows',
  'convert.removed',
] as const;

/** A call that changes images. */
export type ImageCall = keyof typeof imageFaultPoints | keyof typeof runningFaultPoints | 'convert';

/**
 * Kills this process if a test has chosen this fault point.
 *
 * @param index of the image, if the step is repeated for several images.
 */
export function stopAt(call: ImageCall, step: string, index = 0): void {
  faultPoint(`${call}.${step}${index === 0 ? '' : `-${index + 1}`}`);
}
