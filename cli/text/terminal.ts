import type { Json } from '../../src/smapi/json.ts';

/** The highlighting of a text on a terminal. */
export type Style = 'title' | 'bad' | 'warning' | 'good';

/** Shows changing lines on the full screen. Disposing of it restores what the terminal showed before. */
export interface Screen extends Disposable {
  /** Replaces the shown lines. Cuts those that do not fit. */
  readonly show: (lines: readonly string[]) => void;
  /** Aborted when the user closes the screen. */
  readonly closed: AbortSignal;
}

/** A line that shows the progress of long work. Disposing of it removes the line. */
export interface ProgressLine extends Disposable {
  /** From 0 to 1, and in bytes if they are known. */
  readonly report: (done: number, bytes?: number) => void;
}

/** The input and output of a command. */
export interface Terminal {
  /** Prints a line of the answer. */
  readonly print: (line: string) => void;
  /** Prints the answer as JSON on one line. Sizes are in bytes. */
  readonly printJson: (value: Json) => void;
  /** The width of the terminal; undefined if the answer does not go to a terminal. */
  readonly width: number | undefined;
  /** Highlights a text, if the terminal has colours. */
  readonly paint: (text: string, style: Style) => string;
  /** Prints a line to standard error: progress or a warning. */
  readonly note: (line: string) => void;
  /** Shows progress, if standard error is a terminal. */
  readonly showProgress: () => ProgressLine;
  /** Opens a full screen; undefined without a terminal. */
  readonly openScreen: (() => Screen) | undefined;
  /**
   * Asks for a secret without showing it. Without a terminal, reads the next line of standard input.
   *
   * @throws Error if there is none.
   */
  readonly readSecret: (question: string) => Promise<string>;
  /** Reads all of standard input. */
  readonly readInput: () => Promise<string>;
}
