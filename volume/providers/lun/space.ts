import { statfsSync } from 'node:fs';
import { findLunUse, noteLunUse } from './lun-use.ts';
import { mountPath } from './mounts.ts';

/** Records the sizes of an SR's filesystem for times when it does not answer. */
export function noteSpace(uuid: string): { readonly free: bigint; readonly total: bigint } {
  const { bavail, blocks, bsize } = statfsSync(mountPath(uuid), { bigint: true });
  const space = { free: bavail * bsize, total: blocks * bsize };
  const use = findLunUse(uuid);
  const text = { free: space.free.toString(), total: space.total.toString() };
  if (use !== undefined && (use.space?.free !== text.free || use.space.total !== text.total)) {
    noteLunUse({ ...use, space: text });
  }
  return space;
}
