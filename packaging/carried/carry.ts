/**
 * Copies programs of Debian packages into the program's folder, with all their libraries. The copies use no
 * library of the host.
 */
import { execFileSync } from 'node:child_process';
import {
  chmodSync,
  copyFileSync,
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { basename, join, relative } from 'node:path';
import { copyExecutable } from '../program.ts';
import type { DebianPackage } from './debian.ts';
import { loadedByName, preferred, spare } from './packages.ts';
import { removeHostPaths } from './remove-host-paths.ts';

/**
 * Copies the libraries to `runtime` and the programs to `carried`.
 *
 * @param debian the unpacked Debian packages.
 * @param program the folder of the installed program, with Node and the addons.
 * @param start the program that starts the carried programs.
 */
export function carry(
  debian: string,
  packages: readonly DebianPackage[],
  program: string,
  start: string,
): void {
  const carried = join(program, 'carried');
  const runtime = join(program, 'runtime');
  for (const folder of ['loaders', 'programs']) mkdirSync(join(carried, folder), { recursive: true });
  copyExecutable(start, join(carried, 'start'));
  for (const [folder, programs] of Object.entries({ preferred, spare })) {
    mkdirSync(join(carried, folder));
    for (const path of programs) {
      const name = basename(path);
      writeBinary(join(debian, path), join(carried, 'programs', name));
      symlinkSync('../../runtime/loader', join(carried, 'loaders', name));
      symlinkSync('../start', join(carried, folder, name));
    }
  }
  copyLibraries(debian, runtime, [
    ...globSync(join(carried, 'programs/*')),
    ...globSync(join(program, '*.node')),
    join(runtime, 'node'),
  ]);
  for (const helper of ['lib/udev/gfs2_withdraw_helper']) {
    copyExecutable(join(debian, helper), join(carried, basename(helper)));
  }
  copyLicences(debian, packages, join(program, 'licences'));
  const list = packages.map(({ name, version, source }) => `${name} ${version} (source ${source})\n`);
  writeFileSync(join(program, 'carried/packages'), list.join(''));
}

/** Copies the libraries that the loader maps for some binaries, and those that programs load by name. */
function copyLibraries(debian: string, runtime: string, binaries: readonly string[]): void {
  const folders = ['lib', 'usr/lib'].flatMap((folder) => globSync(join(debian, folder, '*-linux-gnu')));
  const find = (name: string): string => {
    const found = folders.map((folder) => join(folder, name)).find(existsSync);
    if (found === undefined) throw new Error(`No carried Debian package has ${name}; add the one that does.`);
    return found;
  };
  const loader = readdirSync(join(debian, 'lib64'))[0] ?? '';
  const byName = Object.values(loadedByName);
  const libraries = new Set<string>([loader, ...byName]);
  for (const binary of [...binaries, ...byName.map(find)]) {
    for (const name of mappedLibraries(find(loader), folders, binary)) libraries.add(name);
  }
  for (const name of libraries) {
    const copy = join(runtime, name === loader ? 'loader' : name);
    mkdirSync(join(copy, '..'), { recursive: true });
    writeBinary(find(name), copy);
  }
}

function mappedLibraries(loader: string, folders: readonly string[], binary: string): readonly string[] {
  const lines = execFileSync(
    loader,
    ['--inhibit-cache', '--library-path', folders.join(':'), '--list', binary],
    { encoding: 'utf8' },
  ).split('\n');
  return lines.flatMap((line) => {
    const [, name, path] = /^\s*(\S+) => (\S.*?)(?: \(0x.*)?$/.exec(line) ?? [];
    if (name === undefined || path === undefined) return [];
    if (folders.every((folder) => relative(folder, path).startsWith('..'))) {
      throw new Error(
        `No carried Debian package has ${name}, which ${basename(binary)} needs; add the one that does.`,
      );
    }
    return [basename(name)];
  });
}

/**
 * Copies Debian's copyright files, which name the authors and the licences. They refer to the texts in
 * /usr/share/common-licenses, which XCP-ng lacks.
 */
function copyLicences(debian: string, packages: readonly DebianPackage[], folder: string): void {
  cpSync('/usr/share/common-licenses', join(folder, 'common-licenses'), {
    recursive: true,
    verbatimSymlinks: true,
  });
  for (const { name } of packages) {
    copyFileSync(join(debian, 'usr/share/doc', name, 'copyright'), join(folder, name));
  }
}

function writeBinary(source: string, copy: string): void {
  writeFileSync(copy, removeHostPaths(readFileSync(source)));
  chmodSync(copy, 0o755);
}
