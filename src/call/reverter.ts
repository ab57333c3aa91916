import { log } from '../posix/log.ts';
import { messageOf } from '../text/error-message.ts';

type Undo = () => Promise<void> | void;

/**
 * Undoes a half-finished change. Declare it with `await using`, add the undo of each step, and call `keep` at the end.
 *
 * Steps are undone in reverse order. An undo that fails stops the others, because they rely on it. Its error is only
 * logged, because the caller must report the first error. So the next call must recover the rest, as after a crash.
 */
export class Reverter implements AsyncDisposable {
  readonly #what: string;
  #steps: Undo[] = [];

  /** @param what names the change in the log, such as `a snapshot in /srv/sr`. */
  constructor(what: string) {
    this.#what = what;
  }

  /** Adds the undo of a step. If the step can fail half-way, add its undo first. */
  add(undo: Undo): void {
    this.#steps.push(undo);
  }

  /** Keeps all steps so far. Steps that are added later can still be undone. */
  keep(): void {
    this.#steps = [];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    try {
      for (const undo of this.#steps.toReversed()) await undo();
    } catch (error) {
      log('warning', `${this.#what} is not undone yet: ${messageOf(error)}`);
    }
  }
}
