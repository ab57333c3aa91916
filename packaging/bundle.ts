/**
 * Builds all plugins and commands as one program: `node packaging/bundle.ts OUTPUT_FOLDER [--fault-points]`.
 *
 * Each source is in one file of `modules/`, together with the sources that are always loaded with it. So a call loads only its own
 * code. Each plugin and command has a file of one line that starts it.
 *
 * With `--fault-points`, a call dies at the step in `GFS2_SR_FAULT`. This is only for tests on real hosts,
 * never for a release. `node packaging/fault-points.ts` prints the steps.
 */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join, relative, resolve } from 'node:path';
import { build, type PreRenderedChunk } from 'rolldown';
import { lineTableMark } from '../src/smapi/backtrace.ts';
import { copyLibraryLicences } from './licences.ts';
import { formLineTable } from './line-table.ts';
import { plugins, programs } from './plugins.ts';

const root = join(import.meta.dirname, '..');
const [output, flag] = process.argv.slice(2);
if (output === undefined || (flag !== undefined && flag !== '--fault-points')) {
  throw new Error('usage: bundle.ts OUTPUT_FOLDER [--fault-points]');
}
const modules = resolve(output, 'modules');

const entries = [
  ...plugins,
  ...programs,
  { name: 'standby', main: 'src/standby/stand-by.ts' },
  { name: 'watcher', main: 'datapath/free-space/watcher.ts' },
  { name: 'health-watcher', main: 'volume/health/health-watcher.ts' },
  ...(flag === '--fault-points' ? [{ name: 'call-process', main: 'test/support/call-process.ts' }] : []),
];

/** The file for a source, such as `volume.calls.sr-probe.cjs`. */
function fileOf(source: string): string {
  const name = source.replace(/^.*node_modules\/|\0/, '').replace(/\.\w+$/, '');
  return `${name.replaceAll('/', '.')}.cjs`;
}

/** The last source of a file uses the others. */
function nameFile({ facadeModuleId, moduleIds, name }: PreRenderedChunk): string {
  return fileOf(relative(root, resolve(root, facadeModuleId ?? moduleIds.at(-1) ?? name)));
}

const built = await build({
  cwd: root,
  input: [...new Set(entries.map(({ main }) => join(root, main)))],
  platform: 'node',
  // Checkouts can share one node_modules. Its link then leads to the initiator of another checkout.
  resolve: { alias: { 'node-iscsi-initiator': join(root, 'native/lib/index.ts') } },
  // dbus-next does not need these modules here. They pass file descriptors, and find session buses through an
  // X server.
  external: ['usocket', 'x11'],
  transform: {
    define: {
      // The addons, the runtime and the carried programs are beside `modules/`.
      'import.meta.dirname': 'require("node:path").dirname(__dirname)',
      // These variables are only for tests of the sources. On an installed plugin, no process may stop a call
      // half-way or load another addon.
      ...(flag === '--fault-points' ? {} : { 'process.env.GFS2_SR_FAULT': 'undefined' }),
      'process.env.ISCSI_INITIATOR_ADDON': 'undefined',
    },
  },
  write: false,
  output: {
    dir: modules,
    entryFileNames: nameFile,
    chunkFileNames: nameFile,
    // Each call in a standby process has its own require() (src/standby/program.ts). CommonJS also starts 4 to 6 ms sooner.
    format: 'cjs',
    dynamicImportInCjs: false,
    strict: true,
    comments: false,
    sourcemap: 'hidden',
  },
});

rmSync(modules, { recursive: true, force: true });
mkdirSync(modules, { recursive: true });
const chunks = built.output.filter((each) => each.type === 'chunk');
for (const { fileName, code, map } of chunks) {
  const table = map && lineTableMark + JSON.stringify(formLineTable(code, map.toString(), modules, root));
  writeFileSync(join(modules, fileName), `${code}${table ?? ''}\n`);
}
for (const { name, main } of entries)
  writeFileSync(join(output, `${name}.cjs`), `require('./modules/${fileOf(main)}');\n`);
copyLibraryLicences(
  chunks.flatMap(({ moduleIds }) => moduleIds),
  join(output, 'licences/npm'),
);
