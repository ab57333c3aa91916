import type { Options } from './options.ts';
import type { Stage } from './stage.ts';

/** One row of the table. */
export interface Step {
  /** A word for STEPS. */
  readonly name: string;
  /** The promise that the step tests. */
  readonly title: string;
  /** The reason why this run cannot make the step. */
  readonly lacks?: (options: Options, hosts: number) => string | undefined;
  /** May return a remark for the table. */
  readonly run: (stage: Stage) => Promise<unknown>;
}

export const needsTwoHosts: Step['lacks'] & {} = (_, hosts) => (hosts < 2 ? 'needs two hosts' : undefined);
