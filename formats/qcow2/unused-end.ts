/** Gives back the space that a killed process has allocated ahead, at the end of a qcow2 image. */
import { truncateSync } from 'node:fs';
import { Tables } from './tables.ts';

/** QEMU's preallocation filter rounds the length of a file up to this. */
const step = 1 << 20;

/**
 * Cuts off the zeros behind the last cluster that has a reference. No process may have the image open. Other bytes stay, because a repair
 * of wrong reference counts could need them.
 *
 * @param ahead the bytes that the filter allocates at once.
 * @throws as readQcow2Header.
 */
export function dropUnusedEnd(file: string, ahead: number): void {
  using tables = new Tables(file);
  const { length } = tables;
  const { cluster, isDirty } = tables.header;
  if (isDirty || length % Math.max(step, cluster) !== 0) return;
  let unused = length / cluster;
  if (tables.isCountedFrom(unused - 1)) return;
  for (let lowest = Math.max(0, Math.floor((length - ahead - step) / cluster)); lowest < unused;) {
    const middle = Math.floor((lowest + unused) / 2);
    if (tables.isCountedFrom(middle)) lowest = middle + 1;
    else unused = middle;
  }
  const zeros = Buffer.alloc(cluster);
  const end = tables.read(unused * cluster, length - unused * cluster);
  let kept = end.length;
  while (kept > 0 && end.subarray(kept - cluster, kept).equals(zeros)) kept -= cluster;
  if (kept < end.length) truncateSync(file, unused * cluster + kept);
}
