import { messageOf } from '../../src/text/error-message.ts';

/** A line of a validation. */
export interface Result {
  /** One word, for programs. */
  readonly check: string;
  readonly state: 'passed' | 'warning' | 'failed';
  readonly found: string;
  /** Absent if the check has passed. */
  readonly fix?: string;
}

export type Verdict = Omit<Result, 'check'>;

export const passed = (found: string): Verdict => ({ state: 'passed', found });
export const warning = (found: string, fix: string): Verdict => ({ state: 'warning', found, fix });
export const failed = (found: string, fix: string): Verdict => ({ state: 'failed', found, fix });

/** The verdict of a check that could not be completed. */
export function unfinished(error: unknown): Verdict {
  return failed(messageOf(error), 'Fix that, and repeat the command.');
}

/** The problems, or else a sentence that says what has passed. */
export function orPassed(problems: readonly Verdict[], found: string): readonly Verdict[] {
  return problems.length > 0 ? problems : [passed(found)];
}
