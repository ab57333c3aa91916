import { constants, openSync } from 'node:fs';

/** Positions, lengths and buffers of direct reads are multiples of this. */
export const alignment = 4096;

/** Opens an image for direct reads, if its filesystem allows them. On gfs2, each cached read stalls the disks that use the image. */
export function openDirect(file: string): number {
  const flags = constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK;
  try {
    return openSync(file, flags | constants.O_DIRECT);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EINVAL') throw error;
    return openSync(file, flags);
  }
}
