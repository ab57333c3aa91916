import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { packageVersion, versionOfCommit } from '../../packaging/version.ts';
import { programFile } from '../support/installation.ts';

function git(folder: string, ...words: readonly string[]): void {
  const author = ['-c', 'user.name=test', '-c', 'user.email=test@localhost'];
  execFileSync('git', [...author, ...words], { cwd: folder, stdio: 'ignore' });
}

const isGreater = (a = '', b = ''): boolean =>
  spawnSync('dpkg', ['--compare-versions', a, 'gt', b]).status === 0;

it('each commit has a greater version than the one before, and than the releases that counted none', () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'version-'));
  git(folder.path, 'init');
  let before: string | undefined = '0.1.0';
  for (let count = 1; count <= 11; count++) {
    git(folder.path, 'commit', '--allow-empty', '--message', 'Change');
    const version = versionOfCommit(folder.path);
    expect(isGreater(version, before), `${version} after ${before}`).toBe(true);
    before = version;
  }

  git(folder.path, 'clone', '--depth=1', `file://${folder.path}`, 'shallow');
  mkdirSync(join(folder.path, 'unpacked'));
  for (const name of ['shallow', 'unpacked'])
    expect(versionOfCommit(join(folder.path, name))).toBeUndefined();
});

it('gfs2-sr --version shows the version of the package', () => {
  expect(execFileSync(programFile('gfs2-sr'), ['--version'], { encoding: 'utf8' })).toBe(
    `gfs2-iscsi-sr ${packageVersion}\n`,
  );
});
