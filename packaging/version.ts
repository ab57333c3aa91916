/** The version of the package. Each commit has a greater one than its parents, so that package managers upgrade to it. */
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import packageJson from '../package.json' with { type: 'json' };

const root = join(import.meta.dirname, '..');

/** The release, followed by the number of commits. Undefined if the checkout lacks a part of the history. */
export function versionOfCommit(checkout = root): string | undefined {
  // git would otherwise count the commits of a repository around this folder.
  if (!existsSync(join(checkout, '.git'))) return undefined;
  const git = (...words: readonly string[]): string | undefined => {
    const { status, stdout } = spawnSync('git', words, { cwd: checkout, encoding: 'utf8' });
    return status === 0 ? stdout.trim() : undefined;
  };
  if (git('rev-parse', '--is-shallow-repository') !== 'false') return undefined;
  const count = git('rev-list', '--count', 'HEAD');
  return count === undefined ? undefined : `${packageJson.version}.${count}`;
}

/** PACKAGE_VERSION, the commit's version, or the bare release. */
export const packageVersion: string =
  process.env.PACKAGE_VERSION || (versionOfCommit() ?? packageJson.version);
