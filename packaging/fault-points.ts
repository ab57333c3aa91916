/**
 * Prints the steps at which tests can stop calls, as JSON: names by call, in their order. To use one, make
 * the bundle with `--fault-points` and run the call with `GFS2_SR_FAULT=<name>`.
 */

import { lunFaultPoints } from '../volume/providers/lun/fault-points.ts';
import {
  imageFaultPoints,
  rawFaultPoints,
  remapFaultPoints,
  runningFaultPoints,
} from '../volume/trees/fault-points.ts';
import { mergeFaultPoints, runningMergeFaultPoints } from '../volume/trees/merge-fault-points.ts';

const { adopt, fsck, ...srs } = lunFaultPoints;
const all = {
  srs,
  adopt,
  fsck,
  images: imageFaultPoints,
  merges: mergeFaultPoints,
  raw: rawFaultPoints,
  running: {
    snapshot: runningFaultPoints['live-snapshot'],
    resize: runningFaultPoints['live-resize'],
    remap: remapFaultPoints,
    merge: runningMergeFaultPoints.qcow2,
  },
};
process.stdout.write(`${JSON.stringify(all, undefined, 2)}\n`);
