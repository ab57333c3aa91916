/** Asks the cluster's daemons for an attach. A host is busiest after its boot, and an SR stays unplugged after a failed attach. */

import { log } from '../../../src/posix/log.ts';
import { isKind } from '../../../src/smapi/errors.ts';

const tries = 3;

/** Repeats a question that a daemon has not answered in time. Any other failure counts at once. */
export async function askBusyDaemons<T>(question: () => Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await question();
    } catch (error) {
      if (attempt === tries || !isKind(error, 'DaemonSilent')) throw error;
      log('warning', `${error.message} The attach asks again.`);
    }
  }
}
