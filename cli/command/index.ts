/** The interface of commands. */
import type { Terminal } from '../text/terminal.ts';

/** A command of `gfs2-sr`. */
export interface Command {
  /** The arguments, such as `[--json]`. */
  readonly usage: string;
  /** One line for the list of commands. */
  readonly summary: string;
  /** The effect of each option in `usage`. */
  readonly options?: Readonly<Record<`--${string}`, string>>;
  /** More paragraphs for its help and for the manual. */
  readonly details?: readonly string[];
  /**
   * Runs the command.
   *
   * @throws UsageError if `args` do not match `usage`; any other error if the command fails.
   */
  readonly run: (args: readonly string[], terminal: Terminal) => Promise<void>;
}

/** An invalid command line. */
export class UsageError extends Error {
  override readonly name: string = 'UsageError';
}
