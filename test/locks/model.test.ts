/** The protocol of docs/internals/sr-format.md, searched by the model checker spin; see disk-locks.pml for what must hold. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { long } from '../support/long.ts';

const model = join(import.meta.dirname, 'disk-locks.pml');
const limit = 600_000;
let folder: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'locks-'));
});
afterEach(() => rmSync(folder, { recursive: true }));

/**
 * Searches what can happen.
 *
 * @param parts of the model, and its bounds.
 * @returns how many errors there are; the search ends with the first.
 */
function countErrors(parts: readonly string[], optimization: string): number {
  const run = (command: string, args: readonly string[]): string =>
    execFileSync(command, [...args], { cwd: folder, encoding: 'utf8', stdio: ['ignore', 'pipe', 'ignore'] });
  run('spin', ['-a', ...parts.map((part) => `-D${part}`), model]);
  run('gcc', [optimization, '-w', '-DSAFETY', '-DBITSTATE', '-o', 'search', 'pan.c']);
  // 2^31 bits for the states that were seen: more than a hundred for each.
  const found = run('./search', ['-m20000', '-w31']);
  expect(found).not.toContain('max search depth too small');
  return Number(/errors: (\d+)/.exec(found)?.[1]);
}

it.each([
  ['merges below disks', ['MERGE', 'ALONE']],
  ['merges and snapshots below a running disk', ['MERGE', 'SNAPSHOT', 'ALONE']],
  ['merges, and snapshots of disks that do not run', ['MERGE', 'FREEZE', 'WRITES=1', 'DEATHS=0']],
  ['merges, and the removal of volumes', ['MERGE', 'DESTROY', 'WRITES=1', 'STARTS=1']],
  ['removals, and reverts, beside who reads', ['DESTROY', 'REVERT', 'COPY', 'WRITES=1', 'STARTS=1']],
])('%s never harm anybody, and nobody waits for ever', { ...long, timeout: limit }, (_what, parts) => {
  expect(countErrors(parts, '-O1')).toBe(0);
});

const few = ['WRITES=0', 'DEATHS=0', 'STARTS=1'];

const withoutRule: readonly [string, readonly string[]][] = [
  ['1: who writes looks for readers', ['WITHOUT_LOOK_FOR_READERS', 'DESTROY', 'COPY', ...few]],
  ['2: who reads looks for a writer', ['WITHOUT_LOOK_FOR_WRITER', 'DESTROY', 'COPY', ...few]],
  ['3: who has come looks for merges', ['WITHOUT_LOOK_FOR_MERGES', 'MERGE']],
  ['4: what is under the lock counts', ['WITHOUT_SECOND_LOOK', 'FREEZE', 'WRITES=1', 'DEATHS=0', 'STARTS=1']],
  ['5: a snapshot is a volume last', ['WITHOUT_VOLUME_LAST', 'SNAPSHOT']],
  ['6: a merge may outlive its garbage collector', ['WITHOUT_GUARDS', 'MERGE']],
  [
    '7: merges that share an image exclude each other',
    ['WITHOUT_LOOK_FOR_NEIGHBOURS', 'MERGE', 'ALONE', ...few],
  ],
  ['8: who merges looks for users', ['WITHOUT_LOOK_FOR_USERS', 'MERGE']],
];

it.each(withoutRule)('an error is found without rule %s', { ...long, timeout: limit }, (_rule, parts) => {
  expect(countErrors(parts, '-O0')).toBe(1);
});
