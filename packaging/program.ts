/** The folder of the installed program: bundles, addons, the launcher, and the private runtime. */
import {
  chmodSync,
  copyFileSync,
  cpSync,
  globSync,
  mkdirSync,
  realpathSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { basename, join } from 'node:path';
import { scriptNames } from '../cluster/ha/stack.ts';
import { type CallName, entryName } from '../src/smapi/interface.ts';
import type { InstalledPlugin } from './plugins.ts';
import { packageVersion } from './version.ts';

const root = join(import.meta.dirname, '..');

/** The compiled addons. */
export const addons: readonly string[] = ['posix', 'iscsi_initiator', 'loop', 'group'].map((name) =>
  join(root, 'build/Release', `${name}.node`),
);

/** Libraries that other programs preload; binding.gyp names them. */
const preloaded = ['wait_for_space', 'flush_lun', 'keep_label', 'kill_only_when_sure'].map((name) =>
  join(root, 'build/Release', `${name}.so`),
);

/** Copies everything except the libraries of the runtime, which the caller adds. */
export function copyProgram(bundles: string, program: string): void {
  copyParts(bundles, program);
  copyExecutable(join(root, 'packaging/launcher'), join(program, 'launcher'));
  for (const name of ['relay', 'ha-script'])
    copyExecutable(join(root, 'build/Release', name), join(program, name));
  mkdirSync(join(program, 'runtime'), { recursive: true });
  copyExecutable(process.execPath, join(program, 'runtime/node'));
  copyFileSync(join(root, `node_modules/node-linux-${process.arch}/LICENSE`), join(program, 'licences/node'));
  // The loader finds it by its name here. It would split a path that has blanks.
  symlinkSync('../flush_lun.so', join(program, 'runtime/flush_lun.so'));
}

/** Copies the files that the programs load and start, without the runtime and the launcher. */
export function copyParts(bundles: string, program: string): void {
  mkdirSync(program, { recursive: true });
  for (const file of globSync(join(bundles, '*.cjs'))) copyFileSync(file, join(program, basename(file)));
  for (const name of ['modules', 'licences'])
    cpSync(join(bundles, name), join(program, name), { recursive: true });
  for (const file of [...addons, ...preloaded]) copyFileSync(file, join(program, basename(file)));
  copyFileSync(join(root, 'LICENSE'), join(program, 'LICENSE'));
  writeFileSync(join(program, 'version'), `${packageVersion}\n`);
  for (const name of [
    'bound-command',
    'check-flushes',
    'scsi-command',
    'follow-kernel-log',
    'take-connection',
  ]) {
    copyExecutable(join(root, 'build/Release', name), join(program, name));
  }
}

/** Creates a plugin's folder below `folder`. Each entry is a link to the launcher. */
export function linkEntries({ name, calls }: InstalledPlugin, folder: string): string {
  const entries = join(folder, name);
  mkdirSync(entries, { recursive: true });
  for (const call of Object.keys(calls) as CallName[]) {
    symlinkSync('../../../gfs2-iscsi-sr/launcher', join(entries, entryName(call)));
  }
  return entries;
}

/** Creates the folder of the cluster stack for xapi's high availability. */
export function linkScripts(folder: string): string {
  mkdirSync(folder, { recursive: true });
  for (const name of scriptNames) symlinkSync('../../../gfs2-iscsi-sr/ha-script', join(folder, name));
  // The redo log must be on a LUN, so that a fence also stops the writes of a lost coordinator.
  writeFileSync(join(folder, 'ha_supported_srs'), 'gfs2\n');
  return folder;
}

/** Copies an executable. If it is a link, copies its target. */
export function copyExecutable(source: string, copy: string): void {
  copyFileSync(realpathSync(source), copy);
  chmodSync(copy, 0o755);
}
