/**
 * Bundles each plugin and program into one file: `node packaging/bundle.ts OUTPUT_FOLDER [--fault-points]`.
 *
 * With `--fault-points`, a call dies at the step in `GFS2_SR_FAULT`. This is only for tests on real hosts,
 * never for a release. `node packaging/fault-points.ts` prints the steps.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { build, type Plugin } from 'esbuild';
import { formLineTable } from './line-table.ts';
import { plugins, programs } from './plugins.ts';

const root = join(import.meta.dirname, '..');
const [output, flag] = process.argv.slice(2);
if (output === undefined || (flag !== undefined && flag !== '--fault-points')) {
  throw new Error('usage: bundle.ts OUTPUT_FOLDER [--fault-points]');
}

/**
 * Large modules that few calls need. They get their own files, because Node would otherwise parse them at
 * every start (20 ms for each megabyte).
 */
const apart: readonly { readonly module: string; readonly out: string }[] = [
  { module: 'volume/calls/plugin-diagnostics.ts', out: 'diagnostics' },
  { module: 'volume/calls/sr-probe.ts', out: 'probe' },
  { module: 'volume/providers/iscsi/probe.ts', out: 'array' },
  { module: 'volume/activation/reset-on-boot.ts', out: 'reset-on-boot' },
  { module: 'volume/health/health-watcher.ts', out: 'health-watcher' },
  { module: 'volume/providers/iscsi/userspace.ts', out: 'userspace' },
  { module: 'scsi/sessions/index.ts', out: 'initiator' },
  { module: 'volume/providers/hba/transport.ts', out: 'hba' },
  { module: 'cluster/index.ts', out: 'cluster' },
  { module: 'cluster/control.ts', out: 'cluster-control' },
  { module: 'datapath/free-space/watcher.ts', out: 'watcher' },
  { module: 'datapath/iscsi/inspect-lun.ts', out: 'lun' },
  { module: 'src/commands/run.ts', out: 'commands' },
  { module: 'src/systemd/scopes.ts', out: 'scopes' },
];

const loadApart: Plugin = {
  name: 'load-apart',
  setup({ onResolve }) {
    onResolve({ filter: /\.ts$/ }, ({ kind, path, resolveDir }) => {
      const found = apart.find(({ module }) => join(root, module) === join(resolveDir, path));
      return kind === 'dynamic-import' && found !== undefined
        ? { path: `./${found.out}.cjs`, external: true }
        : undefined;
    });
  },
};

/** All datapaths have one program, which finds its scheme in the name that it is started by. */
const datapaths = plugins.filter(({ kind }) => kind === 'datapath');
const ofDatapaths = 'datapaths';

const { outputFiles } = await build({
  absWorkingDir: root,
  entryPoints: [
    { in: join(root, datapaths[0]?.main ?? ''), out: ofDatapaths },
    ...[...plugins.filter((plugin) => !datapaths.includes(plugin)), ...programs].map(({ name, main }) => ({
      in: join(root, main),
      out: name,
    })),
    ...apart.map(({ module, out }) => ({ in: join(root, module), out })),
    { in: join(root, 'src/standby/stand-by.ts'), out: 'standby' },
    ...(flag === '--fault-points'
      ? [{ in: join(root, 'test/support/call-process.ts'), out: 'call-process' }]
      : []),
  ],
  plugins: [loadApart],
  outdir: resolve(output),
  bundle: true,
  platform: 'node',
  target: 'node26',
  // CommonJS starts 4 to 6 ms sooner than ES modules and needs no compile cache to be as fast as bare Node.
  format: 'cjs',
  outExtension: { '.js': '.cjs' },
  sourcemap: 'external',
  sourcesContent: false,
  write: false,
  legalComments: 'none',
  // dbus-next does not need these modules here. They pass file descriptors, and find session buses through an
  // X server.
  external: ['usocket', 'x11'],
  // Compile import() to require(), because each call in a standby process has its own require()
  // (src/standby/program.ts).
  supported: { 'dynamic-import': false },
  define: {
    'import.meta.dirname': '__dirname',
    'import.meta.filename': '__filename',
    'import.meta.url': '__filename',
    // These variables are only for tests of the sources. On an installed plugin, no process may stop a call
    // half-way or load another addon.
    ...(flag === '--fault-points' ? {} : { 'process.env.GFS2_SR_FAULT': 'undefined' }),
    'process.env.ISCSI_INITIATOR_ADDON': 'undefined',
  },
  logLevel: 'warning',
});

mkdirSync(output, { recursive: true });
for (const { path, text } of outputFiles.filter(({ path }) => path.endsWith('.cjs'))) {
  const map = outputFiles.find((each) => each.path === `${path}.map`)?.text ?? '';
  writeFileSync(path, text);
  writeFileSync(`${path}.lines`, JSON.stringify(formLineTable(text, map, resolve(output), root)));
}
for (const { name } of datapaths)
  writeFileSync(join(output, `${name}.cjs`), `require('./${ofDatapaths}.cjs');\n`);
