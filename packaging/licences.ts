/** The licences of the npm libraries in the bundles. Most of them require their notice beside each copy of their code. */
import { copyFileSync, mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';

/**
 * Copies the licence files of each library that has one of `sources` to `folder/LIBRARY/`.
 *
 * @param sources the paths of all bundled files.
 * @throws Error if a library has no such file.
 */
export function copyLibraryLicences(sources: readonly string[], folder: string): void {
  const libraries = sources.flatMap(
    (source) => /^.*\/node_modules\/(@[^/]+\/)?[^/]+/.exec(source)?.[0] ?? [],
  );
  for (const library of new Set(libraries)) {
    const name = library.replace(/^.*\/node_modules\//, '');
    const files = readdirSync(library).filter((file) => /^(licen[cs]e|copying|notice)/i.test(file));
    if (files.length === 0)
      throw new Error(`The bundled library ${name} has no licence file. Use another library or version.`);
    mkdirSync(join(folder, name), { recursive: true });
    for (const file of files) copyFileSync(join(library, file), join(folder, name, file));
  }
}
