/**
 * Decides after all hosts have lost each other at the same time. dlm then does not know which locks are still valid, and waits. One host
 * continues, and the others are reset. If only a smaller part waits, the larger part continues.
 */

import { log } from '../../src/posix/log.ts';
import { rest } from '../../src/wait.ts';
import type { QuorumView } from '../witness/quorum-view.ts';

/** A request to all hosts. */
export interface StalemateTask {
  /** The host that continues with its locks. */
  readonly goesOn: number;
}

export interface StalemateHost {
  /** Whether dlm waits for a decision; rejects if dlm does not answer. */
  isUndecided(): Promise<boolean>;
  /** Resets the host at once. */
  reset(why: string): void;
}

/** Milliseconds between two checks. */
const pause = 5_000;
/** How many checks in a row must find a stalemate, because hosts that have just met exchange their states first. */
const looksInARow = 2;
/** How many checks follow after hosts have met again, because dlm needs some time to find a stalemate. */
const looksAfterJoin = 12;

export class Stalemate {
  readonly #host: StalemateHost;
  readonly #quorum: QuorumView;
  readonly #ask: () => Promise<boolean>;
  /** The host that continues, and how often hosts had joined when it was chosen. */
  #chosen: { readonly host: number; readonly joins: number } | undefined;

  /** @param ask proposes to all hosts that this one continues. Answers false if the LUNs decide instead. */
  constructor(host: StalemateHost, quorum: QuorumView, ask: () => Promise<boolean>) {
    this.#host = host;
    this.#quorum = quorum;
    this.#ask = ask;
  }

  /** Checks for stalemates, and resolves them. */
  async watch(signal: AbortSignal): Promise<void> {
    let { joins, present } = this.#quorum;
    let looksLeft = looksAfterJoin;
    let undecided = 0;
    while (!signal.aborted) {
      await rest(pause, signal);
      if (this.#quorum.joins !== joins) looksLeft = looksAfterJoin;
      // dlm may not have noticed yet that the other hosts are gone.
      if (this.#quorum.present !== present) undecided = 0;
      ({ joins, present } = this.#quorum);
      if (looksLeft === 0 || this.#quorum.isCutOff) continue;
      looksLeft -= 1;
      try {
        undecided = (await this.#host.isUndecided()) ? undecided + 1 : 0;
        if (undecided > 0) looksLeft = looksAfterJoin;
        if (undecided >= looksInARow) await this.propose();
      } catch (error) {
        log('info', `the hosts' valid locks could not be determined: ${(error as Error).message}`);
      }
    }
  }

  /** Proposes that this host continues. Another host that waits is reset before it answers. So if all answer, they keep their locks. */
  async propose(): Promise<void> {
    const { present } = this.#quorum;
    if (!(await this.#ask()) || !(await this.#host.isUndecided()) || this.#quorum.present !== present) return;
    this.#host.reset('A larger part of the cluster has continued without it, and has its own locks');
  }

  /** Handles a proposal. All hosts receive proposals in the same order, so they choose the same host. */
  async handle({ goesOn }: StalemateTask, nodeId: number): Promise<void> {
    // A host that joins does not know the earlier choice, so all hosts choose again.
    const { joins } = this.#quorum;
    if (this.#chosen?.joins !== joins) this.#chosen = { host: goesOn, joins };
    const { host } = this.#chosen;
    if (host === nodeId || !(await this.#host.isUndecided())) return;
    this.#host.reset(`All hosts lost each other at the same time, and node ${host} continues`);
  }
}
