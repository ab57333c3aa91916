/** The files of the package. They are the same in all formats. */
import {
  chmodSync,
  constants,
  copyFileSync,
  cpSync,
  globSync,
  lstatSync,
  lutimesSync,
  mkdirSync,
  readdirSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { unitFiles } from '../../cluster/unit-files.ts';
import { carry } from '../carried/carry.ts';
import { unpackDebianPackages } from '../carried/debian.ts';
import { debianPackages } from '../carried/packages.ts';
import { plugins, programs } from '../plugins.ts';
import { copyExecutable, copyProgram, linkEntries, linkScripts } from '../program.ts';
import { userFiles } from '../user-files.ts';

const root = join(import.meta.dirname, '../..');
const build = join(root, 'build');

/**
 * Folders that other packages may share. A package manager keeps them until the last of these packages is
 * removed.
 */
const sharedFolders = [
  'usr/libexec/xapi-storage-script/datapath',
  'usr/libexec/xapi-storage-script/volume',
  'usr/lib/systemd/system/timers.target.wants',
  'usr/lib/udev/rules.d',
  'usr/sbin',
];

/**
 * Creates the package's files below a folder, with fixed permissions and times. `setup install` activates
 * them.
 *
 * @param time seconds since 1970.
 */
export function makeTree(tree: string, time: number): void {
  rmSync(tree, { recursive: true, force: true });
  for (const folder of sharedFolders) mkdirSync(join(tree, folder), { recursive: true });
  const folder = join(tree, 'usr/lib/gfs2-iscsi-sr/package');
  const program = join(folder, 'program');
  copyProgram(join(build, 'bundles'), program);
  const packages = unpackDebianPackages(debianPackages, join(build, 'debian'), join(build, 'debian-root'));
  carry(join(build, 'debian-root'), packages, program, join(build, 'Release/start'));
  copyExecutable(join(import.meta.dirname, 'setup'), join(folder, 'setup'));
  for (const name of ['close-ports', 'hide-disks', 'pool-eject', 'vm-hook'])
    copyExecutable(join(import.meta.dirname, name), join(folder, name));
  copyFileSync(join(import.meta.dirname, 'refuse-foreign'), join(folder, 'refuse-foreign'));
  for (const plugin of plugins) linkEntries(plugin, join(folder, 'plugins', plugin.kind));
  linkScripts(join(folder, 'cluster-stack'));
  mkdirSync(join(folder, 'commands'));
  for (const { name } of programs) {
    symlinkSync('../libexec/gfs2-iscsi-sr/launcher', join(folder, 'commands', name));
  }
  copyFiles('packaging/systemd/*', join(folder, 'units'));
  copyFiles('packaging/carried/*.service', join(folder, 'spare-units'));
  copyFiles('packaging/carried/*.rules', join(folder, 'rules'));
  cpSync(join(root, 'packaging/bugtool'), join(folder, 'bugtool'), { recursive: true });
  for (const { path, content } of unitFiles) writeText(join(folder, 'drop-ins', path), content);
  for (const [name, text] of Object.entries(userFiles)) writeText(join(tree, 'usr/share', name), text);
  for (const name of readdirSync(tree, { recursive: true, encoding: 'utf8' })) {
    standardize(join(tree, name), time);
  }
  standardize(tree, time);
}

/** Sets fixed permissions and times, because those of a checkout depend on the user. */
function standardize(path: string, time: number): void {
  const { mode } = lstatSync(path);
  const isLink = (mode & constants.S_IFMT) === constants.S_IFLNK;
  if (!isLink) chmodSync(path, (mode & constants.S_IXUSR) === 0 ? 0o644 : 0o755);
  lutimesSync(path, time, time);
}

function writeText(file: string, text: string): void {
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, text);
}

function copyFiles(pattern: string, folder: string): void {
  mkdirSync(folder);
  for (const file of globSync(join(root, pattern))) copyFileSync(file, join(folder, basename(file)));
}
