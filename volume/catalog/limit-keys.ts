import { type DiskLimits, type LimitKind, toLimits } from '../../datapath/disks/limits.ts';

/** The keys of a volume that hold the limits of its disk, as decimal numbers. */
export const limitKeys: Readonly<Record<LimitKind, string>> = {
  requests: 'limit-requests',
  bytes: 'limit-bytes',
};

/** Other values count as no limit, because every client can set the keys. */
export function limitsOf(keys: Readonly<Record<string, string>>): DiskLimits {
  return toLimits((kind) => Number(keys[limitKeys[kind]]));
}
