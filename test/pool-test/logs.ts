/** The output of the suites of others, which is too long for the table. */
import { join } from 'node:path';

export const logFile = (step: string): string =>
  join(import.meta.dirname, '../../build/pool-test', `${step}.log`);
