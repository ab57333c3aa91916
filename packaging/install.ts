/**
 * Installs the plugins and programs below a folder: `node packaging/install.ts BUNDLES DESTDIR`.
 *
 * First completes each folder in a temporary place and then renames it, so that a running xapi never sees
 * half a plugin. Never removes `volume/` and `datapath/`, because xapi watches them.
 */
import { execFileSync } from 'node:child_process';
import {
  chmodSync,
  copyFileSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { stackFolder } from '../cluster/ha/stack.ts';
import { posix } from '../src/posix/index.ts';
import { plugins, programs } from './plugins.ts';
import { addons, copyExecutable, copyProgram, linkEntries, linkScripts } from './program.ts';
import { userFiles } from './user-files.ts';

const root = join(import.meta.dirname, '..');
const [bundles, destination] = process.argv.slice(2);
if (bundles === undefined || destination === undefined) throw new Error('usage: install.ts BUNDLES DESTDIR');
install(bundles, destination);

function install(bundleFolder: string, destdir: string): void {
  const libexec = join(destdir, 'usr/libexec');
  mkdirSync(libexec, { recursive: true });
  const stage = mkdtempSync(join(libexec, '.gfs2-iscsi-sr-'));
  try {
    chmodSync(stage, 0o755);
    const program = join(stage, 'gfs2-iscsi-sr');
    copyProgram(bundleFolder, program);
    copyLibraries(join(program, 'runtime'));
    putInPlace(program, join(libexec, 'gfs2-iscsi-sr'));
    for (const plugin of plugins) {
      const folder = join(libexec, 'xapi-storage-script', plugin.kind);
      mkdirSync(folder, { recursive: true });
      putInPlace(linkEntries(plugin, stage), join(folder, plugin.name));
    }
    mkdirSync(dirname(join(destdir, stackFolder)), { recursive: true });
    putInPlace(linkScripts(join(stage, 'cluster-stack')), join(destdir, stackFolder));
    mkdirSync(join(destdir, 'usr/sbin'), { recursive: true });
    for (const { name } of programs) {
      symlinkSync('../libexec/gfs2-iscsi-sr/launcher', join(stage, name));
      renameSync(join(stage, name), join(destdir, 'usr/sbin', name));
    }
    installUnits(join(destdir, 'usr/lib/systemd/system'), stage);
    installUserFiles(join(destdir, 'usr/share'), stage);
  } finally {
    rmSync(stage, { recursive: true, force: true });
  }
}

/**
 * Installs systemd's units. Timers start at the next boot. To start them at once, run `systemctl
 * daemon-reload` and start them.
 */
function installUnits(folder: string, stage: string): void {
  const wants = join(folder, 'timers.target.wants');
  mkdirSync(wants, { recursive: true });
  for (const file of globSync(join(root, 'packaging/systemd/*'))) {
    const name = basename(file);
    copyFileSync(file, join(stage, name));
    renameSync(join(stage, name), join(folder, name));
    if (!name.endsWith('.timer')) continue;
    symlinkSync(`../${name}`, join(stage, name));
    renameSync(join(stage, name), join(wants, name));
  }
}

function installUserFiles(share: string, stage: string): void {
  for (const [name, text] of Object.entries(userFiles)) {
    const file = join(share, name);
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(join(stage, basename(file)), text);
    renameSync(join(stage, basename(file)), file);
  }
}

/**
 * Copies the loader and the C library beside the private Node. An old dom0 (glibc 2.17) cannot run a current
 * Node with its own, and updates of the host must not change our runtime.
 */
function copyLibraries(runtime: string): void {
  for (const library of sharedLibraries([process.execPath, ...addons])) {
    const name = basename(library);
    copyExecutable(library, join(runtime, /^ld-linux|^ld64/.test(name) ? 'loader' : name));
  }
}

/** The libraries that the loader maps for some binaries. */
function sharedLibraries(binaries: readonly string[]): readonly string[] {
  const lines = binaries.flatMap((binary) => execFileSync('ldd', [binary], { encoding: 'utf8' }).split('\n'));
  const missing = lines.find((line) => line.includes('not found'));
  if (missing !== undefined) throw new Error(`A library is missing on this machine: ${missing.trim()}`);
  return [...new Set(lines.flatMap((line) => /(?:=> )?(\/\S+) \(0x/.exec(line)?.[1] ?? []))];
}

/** Replaces a folder in one step. The old one is removed together with the temporary folder. */
function putInPlace(fresh: string, place: string): void {
  if (!existsSync(place)) {
    renameSync(fresh, place);
    return;
  }
  const errno = posix().exchange(fresh, place);
  if (errno !== 0) throw new Error(`${place} could not be replaced (errno ${errno})`);
}
