/**
 * Builds the package in its three formats: `node packaging/package/main.ts OUTPUT [--fast]`.
 *
 * Builds are reproducible from the same commit and the same Debian packages. With `--fast`, the packages are
 * not compressed, for tests. PACKAGE_VERSION replaces the project's version. PACKAGE_KEY names the GnuPG key
 * for signatures.
 */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { versionOfCommit } from '../version.ts';
import { type Compression, loose, tight } from './compression.ts';
import { buildDeb, extractArchive } from './deb.ts';
import { describePackage } from './description.ts';
import { buildRpm } from './rpm.ts';
import { sign } from './sign.ts';
import { makeTree } from './tree.ts';

const [output, flag] = process.argv.slice(2);
if (output === undefined || (flag !== undefined && flag !== '--fast')) {
  throw new Error('usage: main.ts OUTPUT [--fast]');
}
const { SOURCE_DATE_EPOCH, PACKAGE_VERSION, PACKAGE_KEY } = process.env;
build(resolve(output), flag === '--fast' ? loose : tight);

function build(folder: string, compression: Compression): void {
  // The packages contain files that are created here, so their permissions must not depend on the caller.
  process.umask(0o022);
  const description = describePackage(Number(SOURCE_DATE_EPOCH ?? lastCommit()));
  if (!PACKAGE_VERSION && versionOfCommit() === undefined) {
    process.stderr.write(
      `This checkout lacks its history, so the package is version ${description.version}, and upgrades no other. Run git fetch --unshallow, or set PACKAGE_VERSION.\n`,
    );
  }
  const tree = join(folder, 'tree');
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  makeTree(tree, description.time);
  const deb = buildDeb(tree, description, folder, compression);
  const archive = extractArchive(deb, folder, compression);
  const rpm = buildRpm(tree, description, folder, compression);
  rmSync(tree, { recursive: true });
  if (PACKAGE_KEY !== undefined) sign('rpm', join(folder, rpm), PACKAGE_KEY);
  const files = [deb, rpm, archive];
  const sums = files.map((file) => {
    const content = readFileSync(join(folder, file));
    process.stdout.write(`${join(folder, file)}: ${(content.length / 1e6).toFixed(1)} MB\n`);
    return `${createHash('sha256').update(content).digest('hex')}  ${file}\n`;
  });
  writeFileSync(join(folder, 'SHA256SUMS'), sums.join(''));
  if (PACKAGE_KEY !== undefined) sign('file', join(folder, 'SHA256SUMS'), PACKAGE_KEY);
}

function lastCommit(): string {
  return execFileSync('git', ['log', '-1', '--format=%ct'], { encoding: 'utf8', cwd: import.meta.dirname });
}
