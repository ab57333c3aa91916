/** A path to a LUN for SCSI commands. */
import type { Sense, Transfer } from 'node-iscsi-initiator';

/** The answer to a command. */
export interface ScsiAnswer {
  /** SCSI status byte (SAM-5 section 5.3.1): 0 GOOD, 2 CHECK CONDITION, 0x18 RESERVATION CONFLICT ... */
  readonly status: number;
  readonly sense?: Sense | undefined;
  readonly data: Uint8Array;
}

/** One I_T nexus: each has registrations of its own. */
export interface LunPath {
  /** Unique, also among later paths. */
  readonly name: string;
  /** The LUN to which the path must lead. Undefined for a disk that is only examined. */
  readonly scsiId?: string | undefined;
  /** Whether writes to the LUN may be in flight on this path, also if it does not answer. */
  readonly isInUse: boolean;
  /** Sends a command once. Rejects if the LUN does not answer by this path. */
  command(block: Uint8Array, transfer?: Transfer): Promise<ScsiAnswer>;
}
