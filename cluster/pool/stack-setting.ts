/** The file that makes this host's xapi choose our cluster stack when high availability is enabled. xapi reads it at its start. */
import { existsSync, mkdirSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { removeFile, writeFileAtomically } from '../../src/atomic-file.ts';
import { hostPaths } from '../../src/host-paths.ts';
import { makeHostFolder } from '../../src/own-folder.ts';
import { readText } from '../../src/proc.ts';
import { stackName } from '../ha/stack.ts';
import { hostFiles } from '../host-files.ts';

// The interval is not shorter, because xapi also pauses restarts for that long while it moves a VM to another pool.
const content = `# Written by gfs2-sr pool enable.
cluster-stack-default = ${stackName}
# Seconds between two questions for lost hosts. The default is 20.
ha_monitor_interval = 10`;

/** Names the xapi that ran when the file last changed. */
const staleXapi = `${hostPaths.run}/xapi-before-stack`;

export interface StackSetting {
  readonly isSelected: boolean;
  /** Whether xapi has started before the file was written or removed. */
  readonly needsRestart: boolean;
}

export function readStackSetting(): StackSetting {
  return {
    isSelected: existsSync(hostFiles.xapiStackConf),
    needsRestart: readText(staleXapi) === identifyXapi(),
  };
}

/** Does nothing on a host without xapi's configuration. */
export function selectStack(): void {
  if (!existsSync(hostFiles.xapiConf) || readText(hostFiles.xapiStackConf) === content) return;
  noteXapi();
  mkdirSync(dirname(hostFiles.xapiStackConf), { recursive: true });
  writeFileAtomically(hostFiles.xapiStackConf, `${content}\n`, 0o644);
}

export function deselectStack(): void {
  if (!existsSync(hostFiles.xapiStackConf)) return;
  noteXapi();
  removeFile(hostFiles.xapiStackConf);
}

function noteXapi(): void {
  makeHostFolder(hostPaths.run);
  writeFileAtomically(staleXapi, identifyXapi());
}

/** xapi makes a new socket at each start. */
function identifyXapi(): string {
  return String(statSync(hostPaths.xapi, { bigint: true }).mtimeNs);
}
