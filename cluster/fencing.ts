/** Tells how this host's dlm_controld would fence other hosts. */

import { accessSync, constants, readFileSync, statSync } from 'node:fs';
import { basename } from 'node:path';
import { tryRead } from '../src/try-read.ts';
import { type DlmDaemon, dlmDaemon, dlmSettings } from './dlm.ts';
import { type ConfiguredFencing, parseDlmConf, storageAgent } from './dlm-conf.ts';
import { hostFiles } from './host-files.ts';

/** The facts that decide if a lost host would be fenced. */
export interface Fencing {
  /** Whether the running dlm_controld fences at all (`enable_fencing`). */
  readonly enabled: boolean;
  readonly configured: ConfiguredFencing;
  /** Whether dlm.conf was changed after the start of dlm_controld. It reads the file only for hosts that are new to it. */
  readonly changedSince: boolean;
  /** The programs of agents that are missing or not executable. */
  readonly missingAgents: ReadonlySet<string>;
}

/** Reads the fencing of the running dlm_controld. */
export async function readFencing(): Promise<Fencing> {
  const enabled = (await dlmSettings()).get('enable_fencing') !== '0';
  const configured = readConfigured();
  const daemon = dlmDaemon();
  const agents = listAgents(configured);
  return {
    enabled,
    configured,
    changedSince: daemon !== undefined && wasChangedSince(daemon, changedAt(hostFiles.dlmConf), Date.now()),
    missingAgents: new Set(agents.filter((agent) => !isProgram(agent))),
  };
}

/** Whether lost hosts are fenced by the storage, at least if other devices fail. */
export function fencesByStorage(): boolean {
  return listAgents(readConfigured()).some(isStorageAgent);
}

/** Whether any other device fences, or none at all. */
export function hasPowerFencing(): boolean {
  const agents = listAgents(readConfigured());
  return agents.length === 0 || !agents.every(isStorageAgent);
}

const isStorageAgent = (agent: string): boolean => agent.endsWith(basename(storageAgent));

function listAgents({ agents, everyHost }: ConfiguredFencing): readonly string[] {
  return [...agents.values(), everyHost ?? []].flat();
}

function readConfigured(): ConfiguredFencing {
  return tryRead(() => parseDlmConf(readFileSync(hostFiles.dlmConf, 'utf8'))) ?? { agents: new Map() };
}

/**
 * Whether a file was changed after the start of a process. If the clock was set since, the change looks recent either by the
 * start time or by the age of the process, but not by both.
 */
export function wasChangedSince(
  { startedAt, age }: Pick<DlmDaemon, 'startedAt' | 'age'>,
  changedAt: number,
  now: number,
): boolean {
  return changedAt > startedAt && now - changedAt < age;
}

function changedAt(file: string): number {
  return tryRead(() => statSync(file).mtimeMs) ?? 0;
}

/** Finds an agent without a path in the folders of systemd's services. */
function isProgram(agent: string): boolean {
  const places = agent.includes('/')
    ? [agent]
    : ['/usr/local/sbin', '/usr/local/bin', '/usr/sbin', '/usr/bin', '/sbin', '/bin'].map(
        (folder) => `${folder}/${agent}`,
      );
  return places.some((place) => {
    try {
      accessSync(place, constants.X_OK);
      return statSync(place).isFile();
    } catch {
      return false;
    }
  });
}
