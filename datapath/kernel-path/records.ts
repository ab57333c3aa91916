/**
 * A raw volume runs in the kernel alone, until a snapshot gives it an overlay; see docs/internals/datapath.md. Its record then moves between
 * two datapaths, and names the server of the other one while both exist.
 */
import type { ActivationRecord } from '../disks/activation-state.ts';
import type { NbdDevice } from '../nbd/device.ts';
import type { InputOutput } from '../qemu/block-nodes.ts';
import type { ServedRecord } from '../qemu/disk-server.ts';

/** A disk that a loop device serves. */
export interface LoopRecord extends ActivationRecord {
  /** The device's number. */
  readonly loop: number;
  /** The name of the map in front. Absent if the disk is only read or is no volume, or if the host has no device-mapper. */
  readonly map?: string | undefined;
  /** A process that gets no requests. It holds the lock of an empty image above the raw one. */
  readonly idle?: IdleProcess | undefined;
}

/** Its members are absent until they are known. */
export interface IdleProcess {
  readonly pid?: number | undefined;
  readonly nbd?: NbdDevice | undefined;
}

/** A disk that a process serves. */
export interface ProcessRecord extends ServedRecord {
  readonly process?: {
    readonly pid: number;
    /** Images, from the disk's to the root, when it was started. */
    readonly depth: number;
    readonly io: InputOutput;
  };
  readonly scheme: 'qcow2+file';
  /** Set while the disk's map moves from or to a loop device. */
  readonly switching?: Switching | undefined;
}

/** The loop device of the raw parent of a disk's image. */
export interface Switching {
  readonly loop: number;
  readonly path: string;
  /** The inode of the image that the process has open. The loop device serves the disk once another file has that image's name. */
  readonly inode: string;
}

/** The members that both records have. */
export function commonPart({
  path,
  disk,
  mode,
  sharable,
  domains,
  takenAt,
  isLeft,
}: ActivationRecord): ActivationRecord {
  return {
    path,
    mode,
    sharable,
    domains,
    takenAt,
    ...(disk === undefined ? {} : { disk }),
    isLeft: isLeft === true,
  };
}
