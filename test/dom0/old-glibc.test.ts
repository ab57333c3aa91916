/** A program of the host has glibc 2.17. It never meets a file of ours that needs a newer one. */
import { execFileSync } from 'node:child_process';
import { globSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { unitFiles } from '../../cluster/unit-files.ts';
import { waitForSpace } from '../../datapath/preloaded/library.ts';
import { installedRoot } from '../support/installation.ts';

const program = join(installedRoot, 'usr/libexec/gfs2-iscsi-sr');

/** The libraries of glibc 2.17 that have the functions which today's glibc has in libc. */
const oldPlaces: Readonly<Record<string, string>> = {
  dlsym: 'libdl.so.2',
  pthread_attr_setstacksize: 'libpthread.so.0',
  pthread_create: 'libpthread.so.0',
};

const readElf = (option: string, file: string): string =>
  execFileSync('readelf', ['--wide', option, file], { encoding: 'utf8', maxBuffer: 1 << 26 });

const neededBy = (file: string): readonly string[] =>
  [...readElf('--dynamic', file).matchAll(/\(NEEDED\).*\[(.+)\]/g)].map(([, name = '']) => name);

/** Our own loader starts the runtime, and only the runtime loads addons. All other binaries meet the host's C library. */
const binaries = globSync(join(program, '**'), { withFileTypes: true })
  .filter((entry) => entry.isFile() && basename(entry.parentPath) !== 'runtime')
  .map(({ parentPath, name }) => join(parentPath, name))
  .filter((file) => !file.endsWith('.node') && readFileSync(file).toString('latin1', 0, 4) === '\x7fELF');

/** The functions that libc has taken over from other libraries. It gave each a new version then. */
function movedIntoLibc(): ReadonlySet<string> {
  const symbols = readElf('--dyn-syms', join(program, 'runtime/libc.so.6'));
  return new Set([...symbols.matchAll(/ (\w+)@@GLIBC_2\.3[2-4]$/gm)].map(([, name = '']) => name));
}

/** The reasons why the loader of glibc 2.17 would refuse a file. */
function objections(file: string): readonly string[] {
  const needed = neededBy(file);
  const moved = movedIntoLibc();
  const versions = [...readElf('--version-info', file).matchAll(/Name: (\S+) +Flags/g)];
  const references = [...readElf('--dyn-syms', file).matchAll(/ GLOBAL +DEFAULT +UND (\w+)(@?)/g)];
  return [
    ...needed.filter((name) => name !== 'libc.so.6' && !Object.values(oldPlaces).includes(name)),
    ...versions
      .map(([, version = '']) => version)
      .filter((version) => !(Number(/^GLIBC_2\.(\d+)/.exec(version)?.[1]) <= 17)),
    ...references.flatMap(([, name = '', versioned]) => {
      if (versioned) return moved.has(name) ? [`${name} is not in the old libc`] : [];
      return needed.includes(oldPlaces[name] ?? '') ? [] : [`no library has ${name}`];
    }),
  ];
}

describe('glibc 2.17', () => {
  it.each(binaries.map((file) => [basename(file), file]))('loads %s', (_, file) => {
    expect(objections(file)).toEqual([]);
  });

  it('does not load an addon, which needs our own runtime', () => {
    expect(objections(join(program, 'group.node'))).toContain('GLIBC_2.34');
  });
});

it('gives programs of the host only these libraries', () => {
  const root = join(import.meta.dirname, '../..');
  const texts = [
    ...unitFiles.map(({ content }) => content),
    ...[
      ...globSync(join(root, 'packaging/**/*.{service,rules}')),
      ...globSync(join(program, '{modules/*.cjs,launcher}')),
    ].map((file) => readFileSync(file, 'utf8')),
  ].join('\n');
  expect(texts).not.toMatch(/LD_(LIBRARY_PATH|AUDIT)"?[=:]/);
  const preloaded = [
    ...[...texts.matchAll(/LD_PRELOAD=(\/[^\s"]+)/g)].map(([, file = '']) => file),
    ...(waitForSpace().LD_PRELOAD ?? '').split(':'),
  ];
  expect(binaries.map((file) => basename(file))).toEqual(
    expect.arrayContaining(preloaded.map((file) => basename(file))),
  );
});
