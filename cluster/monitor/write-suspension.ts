/** Suspends and resumes this host's writes to its LUNs. A suspension can take as long as the writes in flight. */
import { log } from '../../src/posix/log.ts';

export interface WriteSuspensionHost {
  suspendWrites(scsiId: string): Promise<void>;
  resumeWrites(scsiId: string): Promise<void>;
}

export class WriteSuspension {
  readonly #host: WriteSuspensionHost;
  /** The latest wish for each LUN whose device is being changed. */
  readonly #wishes = new Map<string, boolean>();

  constructor(host: WriteSuspensionHost) {
    this.#host = host;
  }

  set(scsiId: string, isSuspended: boolean): void {
    const isBusy = this.#wishes.has(scsiId);
    this.#wishes.set(scsiId, isSuspended);
    if (!isBusy) void this.#follow(scsiId);
  }

  async #follow(scsiId: string): Promise<void> {
    for (let done: boolean | undefined; done !== this.#wishes.get(scsiId);) {
      done = this.#wishes.get(scsiId);
      await (done ? this.#host.suspendWrites(scsiId) : this.#host.resumeWrites(scsiId)).catch(
        (error: Error) =>
          log(
            'warning',
            `writes to the LUN ${scsiId} could not be ${done ? 'suspended' : 'resumed'}: ${error.message}`,
          ),
      );
    }
    this.#wishes.delete(scsiId);
  }
}
