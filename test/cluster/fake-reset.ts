/** The reset of a test host. It ends the process with code 9, after a last answer that says why. */
import { writeSync } from 'node:fs';
import type { Account } from '../../cluster/witness/account.ts';

const decisions: string[] = [];
const stamp = (): string => (performance.now() / 1000).toFixed(1);

export function recordDecision({ began, facts }: Account): void {
  if (began.length > 0) decisions.push([`${stamp()} ${began.join(' ')}`, ...facts].join('\n    '));
}

export function fakeReset(why: string): never {
  const message = [...decisions.slice(-12), `${stamp()} ${why}`].join('\n');
  try {
    writeSync(1, `${JSON.stringify({ line: '', name: 'Reset', message })}\n`);
  } finally {
    process.exit(9);
  }
}
