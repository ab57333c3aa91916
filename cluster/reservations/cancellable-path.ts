import type { Transfer } from 'node-iscsi-initiator';
import type { LunPath, ScsiAnswer } from './lun-path.ts';

/** A path for a long series of commands that can be cancelled between two of them. */
export class CancellablePath implements LunPath {
  readonly name: string;
  readonly scsiId: string | undefined;
  readonly #path: LunPath;
  readonly #check: (block: Uint8Array) => unknown;

  /** @param check runs before each command, and throws to cancel the rest. */
  constructor(path: LunPath, check: (block: Uint8Array) => unknown) {
    this.name = path.name;
    this.scsiId = path.scsiId;
    this.#path = path;
    this.#check = check;
  }

  get isInUse(): boolean {
    return this.#path.isInUse;
  }

  async command(block: Uint8Array, transfer?: Transfer): Promise<ScsiAnswer> {
    this.#check(block);
    return await this.#path.command(block, transfer);
  }
}
