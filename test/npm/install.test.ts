/** The packages as npm packs and installs them, in projects of users. */
import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, relative } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { startTgtd } from '../../native/test/tgtd.ts';
import { long } from '../support/long.ts';
import { runProcess } from '../support/xapi.ts';

const root = join(import.meta.dirname, '../..');
const modules = join(root, 'node_modules');
const carriedNode = dirname(dirname(process.execPath));

let scratch: string;
/** What is here, committed or not, as a clone that was not used yet. */
let clone: string;
/** The same where `make` has been: npm changes a folder while it packs it. */
let checkout: string;

beforeAll(async () => {
  scratch = mkdtempSync(join(tmpdir(), 'npm-'));
  clone = join(scratch, 'clone');
  const left = new Set(['.git', 'bench', 'build', 'docs', 'node_modules', 'test']);
  cpSync(root, clone, {
    recursive: true,
    preserveTimestamps: true,
    filter: (from) => !left.has(relative(root, from)),
  });
  checkout = join(scratch, 'checkout');
  cpSync(clone, checkout, { recursive: true, preserveTimestamps: true });
  cpSync(join(root, 'build/Release'), join(checkout, 'build/Release'), {
    recursive: true,
    preserveTimestamps: true,
  });
  symlinkSync(modules, join(checkout, 'node_modules'));
});
afterAll(() => rmSync(scratch, { recursive: true, force: true }));

/** Runs a program in a folder, and answers what it prints. */
async function run(folder: string, command: string, ...args: readonly string[]): Promise<string> {
  const { exitCode, stdout, stderr } = await runProcess(
    'env',
    ['--chdir', folder, command, ...args],
    '',
    // For packages that npm compiles: their headers come from no other host.
    { npm_config_nodedir: carriedNode, npm_config_loglevel: 'error', NODE_COMPILE_CACHE: '' },
  );
  if (exitCode !== 0) throw new Error(`${command} ${args.join(' ')}: ${stdout}${stderr}`);
  return stdout;
}

/** Has projects of users import both libraries, as JavaScript and as TypeScript. */
async function checkImports(project: string): Promise<void> {
  const libraries = `
    import { Vagrant } from 'vagrant-driver';
    import { discoverTargets, login, type Session } from 'node-iscsi-initiator';
    const portal = { host: '127.0.0.1', port: 1 };`;
  const ask = `discoverTargets({ portal, initiatorName: 'iqn.x:y' }).catch((error) => console.log(error.kind, Vagrant.name));`;
  writeFileSync(join(project, 'module.mjs'), `${libraries.replace(', type Session', '')} ${ask}`);
  expect(await run(project, process.execPath, 'module.mjs')).toBe('refused Vagrant\n');
  writeFileSync(
    join(project, 'script.cjs'),
    `const { Vagrant } = require('vagrant-driver');
    const { discoverTargets } = require('node-iscsi-initiator');
    const portal = { host: '127.0.0.1', port: 1 }; ${ask}`,
  );
  expect(await run(project, process.execPath, 'script.cjs')).toBe('refused Vagrant\n');
  writeFileSync(
    join(project, 'typed.mts'),
    `${libraries}
    export const size = async (session: Session): Promise<bigint> => (await session.readCapacity(1)).bytes;
    export const up = (vagrant: Vagrant): Promise<void> => vagrant.up();
    // @ts-expect-error: a login needs more
    void login({ portal });
    void discoverTargets({ portal, initiatorName: 'iqn.x:y' });`,
  );
  const options = '--noEmit --strict --target es2024 --module nodenext --types node';
  const compiler = [join(modules, 'typescript/bin/tsc'), ...options.split(' ')];
  const types = ['--typeRoots', join(modules, '@types')];
  expect(await run(project, process.execPath, ...compiler, ...types, 'typed.mts')).toBe('');
}

/** Has the installed command find a target. */
async function checkProbe(project: string): Promise<void> {
  await using tgtd = await startTgtd();
  await tgtd.addLun(await tgtd.addTarget('iqn.2026-11.org.example:disks'), { lun: 7, size: 1 << 30 });
  const found = await run(project, 'npx', 'gfs2-sr', 'probe', `127.0.0.1:${tgtd.port}`);
  expect(found).toMatch(/iqn\.2026-11\.org\.example:disks/);
  expect(found).toMatch(/^ *7 .*1 GiB/m);
}

/** Packs a folder, and answers the archive. */
async function pack(folder: string): Promise<string> {
  const said = (await run(folder, 'npm', 'pack')).trim().split('\n');
  return join(folder, said.at(-1) ?? '');
}

test(
  'npm pack makes libraries that work where they are unpacked, and leaves their folders as they were',
  long,
  async () => {
    const project = join(scratch, 'unpacked');
    for (const [folder, name] of [
      ['native', 'node-iscsi-initiator'],
      ['vagrant', 'vagrant-driver'],
    ] as const) {
      const archive = await pack(join(checkout, folder));
      const installed = join(project, 'node_modules', name);
      mkdirSync(installed, { recursive: true });
      await run(project, 'tar', '-xzf', archive, '-C', installed, '--strip-components=1');
      rmSync(archive);
      await run(root, 'diff', '--recursive', join(clone, folder), join(checkout, folder));
    }
    await checkImports(project);
  },
);

test('npm installs the command and the libraries from git', { ...long, timeout: 900_000 }, async () => {
  const author = ['-c', 'user.name=test', '-c', 'user.email=test@example.org'];
  await run(clone, 'git', 'init', '--quiet');
  await run(clone, 'git', 'add', '--all');
  await run(clone, 'git', ...author, 'commit', '--quiet', '--message=test');
  await checkInstallation('git', `git+file://${clone}`);
});

test('npm installs the command and the libraries from a tarball', long, async () => {
  await checkInstallation('tarball', await pack(checkout));
});

async function checkInstallation(name: string, from: string): Promise<void> {
  const project = join(scratch, name);
  mkdirSync(project);
  await run(project, 'npm', 'install', from);
  await checkProbe(project);
  await checkImports(project);
}
