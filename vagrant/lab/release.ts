/** Builds the package of an earlier commit from the history of this checkout. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { mustRunOnHost } from '../lib/host-command.ts';

const root = join(import.meta.dirname, '../..');

/** Returns the folder with the package. Later runs use the same build. */
export async function buildRelease(commit: string): Promise<string> {
  const clone = join(root, 'build/releases', commit);
  const run = (command: string, ...args: string[]) =>
    mustRunOnHost(undefined, command, args, { timeout: 1_200_000 });
  if (!existsSync(clone)) await run('git', 'clone', '--quiet', root, clone);
  await run('git', '-C', clone, 'checkout', '--quiet', commit);
  await run('make', '-C', clone, 'build/lab-package/.built');
  return join(clone, 'build/lab-package');
}
